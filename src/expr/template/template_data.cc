// JSON, YAML and TOML for templates.

#include "base/json_string.h"
#include "base/letters.h"
#include "base/strings.h"
#include "expr/json/decode.h"
#include "expr/template/template_functions.h"
#include "hcl/functions.h"
#include "hcl/syntax/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace nl::expr {
namespace {

/// Returns whether `text` starts with the escape of one of the 1024 surrogates from `first`.
bool starts_with_surrogate(std::string_view text, unsigned first) {
    unsigned code = 0;
    if (text.size() >= 6 && text.starts_with("\\u")) {
        std::from_chars(text.data() + 2, text.data() + 6, code, 16);
    }
    return code >= first && code < first + 0x400;
}

/// Moves the rest of a string literal from `text` to `out`. As in Go, invalid UTF-8 and unpaired
/// surrogates become U+FFFD; simdjson would reject them.
void copy_json_string(std::string_view& text, std::string& out) {
    for (bool closed = false; !closed && !text.empty();) {
        closed = text[0] == '"';
        std::size_t size = text[0] == '\\' ? 2 : strings::utf8_sequence_length(text);
        bool valid = size > 0;
        const bool high = starts_with_surrogate(text, 0xD800);
        if (high || starts_with_surrogate(text, 0xDC00)) {
            valid = high && starts_with_surrogate(text.substr(6), 0xDC00);
            size = valid ? 12 : 6;
        }
        out += valid ? text.substr(0, size) : std::string_view("\xEF\xBF\xBD");
        text.remove_prefix(std::clamp<std::size_t>(size, 1, text.size()));
    }
}

/// Charges the template's budget before any value is built, and then parses `text`. All numbers
/// are floats, as in Go's JSON decoder, unless `keep_integers` is set and they fit into 64 bits.
Result<Dyn> read_template_json(std::string_view text, bool keep_integers) {
    constexpr std::size_t kBytesPerValue = 64;
    std::string json;
    std::size_t values = 1;
    int depth = 0;
    while (!text.empty()) {
        const std::string_view token =
            text.substr(0, std::max<std::size_t>(text.find_first_not_of("+-.0123456789eE"), 1));
        text.remove_prefix(token.size());
        json += token;
        std::int64_t integer = 0;
        const char* end = token.data() + token.size();
        if (token == "\"") {
            copy_json_string(text, json);
        } else if (token == "[" || token == "{") {
            ++values;
            if (++depth > kMaxDataDepth) {
                return fail(
                    ErrorCode::InvalidArgument, "data is nested more than {} deep", kMaxDataDepth
                );
            }
        } else if (token == "]" || token == "}") {
            --depth;
        } else if (token == ",") {
            ++values;
        } else if (const auto number = std::from_chars(token.data(), end, integer);
                   number.ptr == end && (!keep_integers || number.ec != std::errc{})) {
            // Converting afterwards is not enough: simdjson rejects integers beyond 64 bits.
            json += ".0";
        }
    }
    if (!budget::spend(values) || !budget::allows_memory(values * kBytesPerValue)) {
        return fail(ErrorCode::InvalidArgument, "data exceeds the limits of a template");
    }
    NL_TRY(const Value value, decode_json(json));
    return to_dyn(value);
}

std::string json_string(std::string_view text, bool escape_html) {
    std::string out;
    append_json_string(out, text, {.html = escape_html, .short_controls = true});
    return out;
}

std::string float_in(double value, std::chars_format format) {
    std::array<char, 512> buffer{};
    const auto end = std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, format);
    return {buffer.data(), end.ptr};
}

/// Go writes floats in JSON plainly from 1e-6 up to 1e21, and exponents without leading zeros.
std::string json_number(double value) {
    if (!std::isfinite(value)) {
        return "null";
    }
    const double size = std::fabs(value);
    if (size == 0 || (size >= 1e-6 && size < 1e21)) {
        return float_in(value, std::chars_format::fixed);
    }
    std::string text = float_in(value, std::chars_format::scientific);
    if (const std::size_t at = text.find("e-0"); at != std::string::npos) {
        text.erase(at + 2, 1);
    }
    return text;
}

/// The value as data formats have it.
const Dyn& encoded(const Dyn& value) {
    const DynObject* object = value.as_object();
    return object != nullptr && object->encoded ? *object->encoded : value;
}

void write_json(  // NOLINT(misc-no-recursion): bounded
    std::string& out,
    const Dyn& given,
    bool pretty,
    bool escape_html,
    int depth
) {
    if (!budget::allows_text(out.size())) {
        return;
    }
    const Dyn& value = encoded(given);
    const auto line = [&](int level) {
        if (pretty) {
            out += "\n" + std::string(static_cast<std::size_t>(level) * 2, ' ');
        }
    };
    if (depth > kMaxDataDepth || value.is_nil()) {
        out += "null";
    } else if (const std::string* text = value.as_string()) {
        out += json_string(*text, escape_html);
    } else if (const double* number = value.as_float()) {
        out += json_number(*number);
    } else if (const DynList* list = value.as_list()) {
        out += "[";
        for (std::size_t i = 0; i < list->size(); ++i) {
            out += i > 0 ? "," : "";
            line(depth + 1);
            write_json(out, (*list)[i], pretty, escape_html, depth + 1);
        }
        if (!list->empty()) {
            line(depth);
        }
        out += "]";
    } else if (const DynObject* object = value.as_object()) {
        out += "{";
        bool first = true;
        for (const auto& [key, item] : object->fields) {
            out += first ? "" : ",";
            first = false;
            line(depth + 1);
            out += json_string(key, escape_html) + (pretty ? ": " : ":");
            write_json(out, item, pretty, escape_html, depth + 1);
        }
        if (!object->fields.empty()) {
            line(depth);
        }
        out += "}";
    } else {
        out += value.text();
    }
}

/// Whether a reader of YAML would take the text for something else than a text: a number, a date, a
/// truth value, nothing.
bool is_other_yaml(const std::string& text) {
    const std::string low = lower_case(text);
    constexpr std::array<std::string_view, 15> kWords{
        "",
        "~",
        "null",
        "true",
        "false",
        "yes",
        "no",
        "on",
        "off",
        "y",
        "n",
        ".nan",
        ".inf",
        "-.inf",
        "+.inf"
    };
    if (std::ranges::find(kWords, low) != kWords.end()) {
        return true;
    }
    std::string_view rest = low;
    rest.remove_prefix(rest.starts_with('-') || rest.starts_with('+') ? 1 : 0);
    const auto only = [](std::string_view digits, std::string_view allowed) {
        return !digits.empty() && digits.find_first_not_of(allowed) == std::string_view::npos;
    };
    if (rest.starts_with("0x") || rest.starts_with("0b") || rest.starts_with("0o")) {
        return only(rest.substr(2), "0123456789abcdef_");
    }
    std::string digits(rest);
    std::erase(digits, '_');
    double number = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (!rest.starts_with('_') && error != std::errc::invalid_argument &&
        end == digits.data() + digits.size() && digits.find_first_of("in") == std::string::npos) {
        return true;
    }
    // 2020-01-01, with or without a time; and 1:30, which once was a number.
    const bool date = low.size() >= 8 && only(low.substr(0, 4), "0123456789") && low[4] == '-' &&
                      only(low, "0123456789-:.tz +");
    const bool sixty = only(rest, "0123456789:._") && rest.find(':') != std::string_view::npos &&
                       rest.front() != ':' && rest.back() != ':';
    return date || sixty;
}

/// Whether the text would be read as structure if nothing stood around it.
bool needs_yaml_quotes(const std::string& text) {
    const std::string_view rest = text;
    if (rest.front() == ' ' || rest.back() == ' ' || rest.back() == ':' ||
        rest.starts_with("---") || rest.starts_with("...")) {
        return true;
    }
    const bool alone = rest.size() == 1 || rest[1] == ' ';
    if (std::string_view("#,[]{}&*!|>'\"%@`").find(rest.front()) != std::string_view::npos ||
        (std::string_view("-?:").find(rest.front()) != std::string_view::npos && alone)) {
        return true;
    }
    return rest.find(": ") != std::string_view::npos || rest.find(" #") != std::string_view::npos;
}

/// A text of one line.
std::string yaml_text(const std::string& text) {
    const bool control = std::ranges::any_of(text, [](char c) {
        return static_cast<unsigned char>(c) < 0x20 || c == 0x7F;
    });
    if (control || is_other_yaml(text)) {
        return json_string(text, false);
    }
    if (!needs_yaml_quotes(text)) {
        return text;
    }
    std::string out = "'";
    for (const char c : text) {
        out += c == '\'' ? "''" : std::string(1, c);
    }
    return out + "'";
}

void write_yaml(
    std::string& out, const Dyn& given, int depth, bool in_list
) {  // NOLINT(misc-no-recursion)
    const Dyn& value = encoded(given);
    const std::string indent(static_cast<std::size_t>(depth) * 2, ' ');
    if (depth > kMaxDataDepth || !budget::allows_text(out.size())) {
        out += " null\n";
        return;
    }
    if (const DynList* list = value.as_list()) {
        if (list->empty()) {
            out += " []\n";
            return;
        }
        out += in_list ? "" : "\n";
        bool first = true;
        // A list stands at the level of its key.
        const std::string own(
            static_cast<std::size_t>(std::max(depth - (in_list ? 0 : 1), 0)) * 2, ' '
        );
        for (const Dyn& item : *list) {
            out += (in_list && first ? std::string(" ") : own) + "-";
            first = false;
            write_yaml(out, item, std::max(depth - (in_list ? 0 : 1), 0) + 1, true);
        }
        return;
    }
    if (const DynObject* object = value.as_object()) {
        if (object->fields.empty()) {
            out += " {}\n";
            return;
        }
        bool first = true;
        out += in_list ? "" : "\n";
        for (const auto& [key, item] : object->fields) {
            out += in_list && first ? " " : indent;
            first = false;
            out += yaml_text(key) + ":";
            write_yaml(out, item, depth + 1, false);
        }
        return;
    }
    std::string text = value.is_nil() ? "null" : value.text();
    if (value.as_string() != nullptr && text.find('\n') != std::string::npos) {
        out += text.ends_with('\n') ? " |\n" : " |-\n";
        for (std::size_t at = 0; at < text.size() && budget::allows_text(out.size());) {
            const std::size_t end = std::min(text.find('\n', at), text.size());
            out += indent + text.substr(at, end - at) + "\n";
            at = end + 1;
        }
        return;
    }
    if (value.as_string() != nullptr) {
        text = yaml_text(text);
    }
    out += " " + text + "\n";
}

Result<void> write_toml(
    std::string& out, const DynObject& table, const std::string& path, int depth
);

std::string toml_key(const std::string& key) {
    const bool bare = !key.empty() && std::ranges::all_of(key, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_' || c == '-';
    });
    return bare ? key : json_string(key, false);
}

std::string toml_scalar(const Dyn& given, int depth) {  // NOLINT(misc-no-recursion)
    const Dyn& value = encoded(given);
    if (const std::string* text = value.as_string()) {
        return json_string(*text, false);
    }
    if (const double* number = value.as_float()) {
        if (!std::isfinite(*number)) {
            return std::isnan(*number) ? "nan" : *number > 0 ? "inf" : "-inf";
        }
        const std::string text = float_in(*number, std::chars_format::fixed);
        return text.find('.') == std::string::npos ? text + ".0" : text;
    }
    if (const DynList* list = value.as_list()) {
        std::string out = "[";
        for (std::size_t i = 0; i < list->size() && depth < kMaxDataDepth; ++i) {
            out += (i > 0 ? ", " : "") + toml_scalar((*list)[i], depth + 1);
        }
        return out + "]";
    }
    if (const DynObject* object = value.as_object()) {
        std::string out = "{";
        bool first = true;
        for (const auto& [key, item] : object->fields) {
            out += (first ? "" : ", ") + toml_key(key) + " = " + toml_scalar(item, depth + 1);
            first = false;
        }
        return out + "}";
    }
    return value.text();
}

/// A list of tables, which TOML writes one after another.
const DynList* table_list(const Dyn& value) {
    const DynList* list = value.as_list();
    const bool tables =
        list != nullptr && !list->empty() && std::ranges::all_of(*list, [](const Dyn& item) {
            return encoded(item).as_object() != nullptr;
        });
    return tables ? list : nullptr;
}

Result<void> write_toml(  // NOLINT(misc-no-recursion)
    std::string& out,
    const DynObject& table,
    const std::string& path,
    int depth
) {
    if (depth > kMaxDataDepth) {
        return fail(ErrorCode::InvalidArgument, "toTOML: the value is nested too deeply");
    }
    // Every table repeats the names of those around it.
    if (!budget::allows_text(out.size()) ||
        !budget::spend_bytes(path.size() * table.fields.size())) {
        return fail(ErrorCode::InvalidArgument, "toTOML: the value is too large");
    }
    const std::string indent(static_cast<std::size_t>(depth) * 2, ' ');
    for (const auto& [key, given] : table.fields) {
        const Dyn& item = encoded(given);
        if (item.as_object() == nullptr && !item.is_nil() && table_list(item) == nullptr) {
            out += indent + toml_key(key) + " = " + toml_scalar(item, depth) + "\n";
        }
    }
    for (const auto& [key, given] : table.fields) {
        const Dyn& item = encoded(given);
        const std::string name = path.empty() ? toml_key(key) : path + "." + toml_key(key);
        if (const DynObject* object = item.as_object()) {
            // Tables at the top stand apart.
            out += out.empty() || depth > 0 ? "" : "\n";
            out += indent + "[" + name + "]\n";
            NL_TRY_VOID(write_toml(out, *object, name, depth + 1));
        } else if (const DynList* list = table_list(item)) {
            for (const Dyn& one : *list) {
                out += out.empty() ? "" : "\n";
                out += indent + "[[" + name + "]]\n";
                NL_TRY_VOID(write_toml(out, *encoded(one).as_object(), name, depth + 1));
            }
        }
    }
    return {};
}

}  // namespace

Result<Dyn> parse_json(std::string_view text) {
    return read_template_json(text, false);
}

std::string to_json(const Dyn& value, bool pretty, bool escape_html) {
    std::string out;
    write_json(out, value, pretty, escape_html, 0);
    return out;
}

Result<Dyn> parse_yaml(const std::string& text) {
    static const hcl::FunctionTable functions = hcl::standard_functions();
    const auto decode = functions.find("yamldecode");
    if (decode == functions.end()) {
        return fail(ErrorCode::Unimplemented, "YAML parsing is not available in this context");
    }
    std::size_t steps = 0;
    hcl::FunctionEnvironment environment;
    environment.budget = hcl::Budget(&steps);
    const std::vector<hcl::Value> given{hcl::Value::string(text)};
    const auto value = decode->second.call(given, environment);
    if (!value) {
        return fail(ErrorCode::InvalidArgument, "{}", value.error().message);
    }
    if (!budget::spend(steps + value->weight() / hcl::kBytesPerStep)) {
        return fail(ErrorCode::InvalidArgument, "the input is too large");
    }
    std::string json;
    hcl::append_json(json, *value);
    return read_template_json(json, true);
}

std::string to_yaml(const Dyn& value) {
    std::string out;
    write_yaml(out, value, 0, false);
    // Without what stands before a nested value.
    out.erase(0, std::min(out.find_first_not_of(" \n"), out.size()));
    while (out.ends_with('\n')) {
        out.pop_back();
    }
    return out;
}

Result<std::string> to_toml(const Dyn& value) {
    const DynObject* table = encoded(value).as_object();
    if (table == nullptr) {
        return toml_scalar(value, 0);
    }
    std::string out;
    NL_TRY_VOID(write_toml(out, *table, "", 0));
    while (out.ends_with('\n')) {
        out.pop_back();
    }
    return out;
}

std::int64_t to_int(const Dyn& value) {
    if (const std::int64_t* number = value.as_int()) {
        return *number;
    }
    if (const double* real = value.as_float()) {
        return std::fabs(*real) < 9.2e18 ? static_cast<std::int64_t>(*real) : 0;
    }
    if (const bool* flag = value.as_bool()) {
        return *flag ? 1 : 0;
    }
    if (const std::string* text = value.as_string()) {
        std::int64_t number = 0;
        const char* end = text->data() + text->size();
        if (const auto [stop, error] = std::from_chars(text->data(), end, number);
            error == std::errc{} && stop == end) {
            return number;
        }
        return to_int(to_float(value));
    }
    return 0;
}

double to_float(const Dyn& value) {
    if (const double* real = value.as_float()) {
        return *real;
    }
    if (const std::string* text = value.as_string()) {
        double number = 0;
        const char* end = text->data() + text->size();
        const auto [stop, error] = std::from_chars(text->data(), end, number);
        return error == std::errc{} && stop == end ? number : 0;
    }
    if (const std::int64_t* number = value.as_int()) {
        return static_cast<double>(*number);
    }
    return value.truth() && value.as_bool() != nullptr ? 1 : 0;
}

}  // namespace nl::expr
