#include "cli/output/response_shape.h"

#include "base/check.h"
#include "base/letters.h"
#include "base/time.h"
#include "cli/requests/json.h"
#include "cli/text_file.h"
#include "wire/names.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace nl::cli {
namespace {

constexpr std::string_view kZeroTime = "0001-01-01T00:00:00Z";

struct ShapeField {
    /// The field's name in templates, and its key in JSON.
    std::string_view name;
    std::string_view key;
    std::string_view kind;
    /// True if JSON omits the field when it is empty.
    bool optional{};
};

using ShapeTable = std::map<std::string_view, std::vector<ShapeField>>;

ShapeTable read_table(std::string_view text) {
    ShapeTable out;
    std::vector<ShapeField>* fields = nullptr;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        std::string_view line = text.substr(0, end);
        text.remove_prefix(std::min(end + 1, text.size()));
        while (!line.empty()) {
            const std::size_t stop = std::min(line.find(' '), line.size());
            const std::string_view word = line.substr(0, stop);
            line.remove_prefix(std::min(stop + 1, line.size()));
            const std::size_t colon = word.find(':');
            if (word.empty()) {
                continue;
            }
            if (colon == std::string_view::npos) {
                fields = &out[word];
                continue;
            }
            NL_ASSERT(fields != nullptr);
            const std::string_view names = word.substr(0, colon);
            const std::size_t equals = names.find('=');
            ShapeField field{
                .name = names.substr(0, equals),
                .key = equals == std::string_view::npos ? names : names.substr(equals + 1),
                .kind = word.substr(colon + 1)
            };
            field.optional = field.kind.starts_with('-');
            field.kind.remove_prefix(field.optional ? 1 : 0);
            fields->push_back(field);
        }
    }
    return out;
}

const std::vector<ShapeField>* fields_of(std::string_view shape) {
    static const ShapeTable table = read_table(answer_shapes());
    const auto found = table.find(shape);
    return found == table.end() ? nullptr : &found->second;
}

/// Matches keys case-insensitively, like Go's decoder: "Url" matches the field "URL".
const Value* find_key(const Value& response, std::string_view key) {
    const Value::Map* map = response.as_map();
    if (map == nullptr) {
        return nullptr;
    }
    auto found = map->find(key);
    if (found == map->end()) {
        found = std::ranges::find_if(*map, [&](const auto& item) {
            return json_names_equal(item.first, key);
        });
    }
    return found == map->end() ? nullptr : &found->second;
}

/// Returns true if the field is a nomad-lite addition, such as "MaxRunDuration" of "Job".
bool is_ours(std::string_view shape, std::string_view key) {
    std::string field;
    for (std::size_t i = 0; i < key.size(); ++i) {
        const bool capital = key[i] >= 'A' && key[i] <= 'Z';
        const auto is_lower = [&](std::size_t at) {
            return at < key.size() && key[at] >= 'a' && key[at] <= 'z';
        };
        // A word may follow an abbreviation, as in "CPUTime", but "IDs" is one word.
        if (capital && i > 0 && (is_lower(i - 1) || (is_lower(i + 1) && is_lower(i + 2)))) {
            field += '_';
        }
        field += lower_case(key[i]);
    }
    return wire::is_addition(shape, field);
}

/// Returns the zero value for a field that the response omits.
Value zero_of(std::string_view kind) {
    if (kind == "s") {
        return std::string();
    }
    if (kind == "i") {
        return std::int64_t{0};
    }
    if (kind == "f") {
        return 0.0;
    }
    if (kind == "b") {
        return false;
    }
    if (kind == "t") {
        return std::string(kZeroTime);
    }
    return fields_of(kind) == nullptr ? Value() : shaped(Value::Map{}, kind);
}

bool has_parts(std::string_view kind) {
    return kind.starts_with("[]") || kind.starts_with("{}");
}

/// "2026-01-02 03:04:05.6 +0000 UTC", as Go prints the time "2026-01-02T03:04:05.6Z".
std::string printed_time(std::string_view text) {
    const std::size_t t = text.find('T');
    if (t == std::string_view::npos) {
        return std::string(text);
    }
    std::string out = std::string(text.substr(0, t)) + " ";
    const std::string_view clock = text.substr(t + 1);
    const std::size_t zone = std::min(clock.find_first_of("Z+-"), clock.size());
    out += clock.substr(0, zone);
    std::string offset;
    for (const char c : clock.substr(zone)) {
        if (c != ':') {
            offset += c;
        }
    }
    return out + (offset.empty() || offset == "Z" ? " +0000 UTC" : " " + offset + " " + offset);
}

void append_in_order(std::string& out, const Value& response, std::string_view shape) {
    if (shape.starts_with('?')) {
        shape.remove_prefix(1);
    }
    const auto separate = [&out] {
        if (!out.ends_with('{') && !out.ends_with('[')) {
            out += ',';
        }
    };
    const auto append_field = [&](std::string_view key, const Value& item, std::string_view kind) {
        separate();
        out += write_json(std::string(key), JsonStyle::Compact) + ":";
        append_in_order(out, item, kind);
    };
    const bool parts = has_parts(shape);
    const Value::Map* map = response.as_map();
    if (const Value::List* list = response.as_list(); list != nullptr && parts) {
        out += '[';
        for (const Value& item : *list) {
            separate();
            append_in_order(out, item, shape.substr(2));
        }
        out += ']';
    } else if (map != nullptr && parts) {
        out += '{';
        for (const auto& [key, item] : *map) {
            append_field(key, item, shape.substr(2));
        }
        out += '}';
    } else if (const auto* fields = fields_of(shape); map != nullptr && fields != nullptr) {
        out += '{';
        for (const ShapeField& field : *fields) {
            if (const Value* item = find_key(response, field.key)) {
                append_field(field.key, *item, field.kind);
            }
        }
        for (const auto& [key, item] : *map) {
            if (is_ours(shape, key)) {
                append_field(key, item, "");
            }
        }
        out += '}';
    } else {
        out += write_json(response, JsonStyle::Compact);
    }
}

expr::Dyn null_pointer() {
    auto out = std::make_shared<expr::DynObject>();
    out->shown = "<nil>";
    out->encoded = expr::Dyn();
    return expr::Dyn(std::move(out));
}

}  // namespace

Value shaped(const Value& response, std::string_view shape) {
    if (shape.starts_with('?')) {
        return response.is_null() ? Value() : shaped(response, shape.substr(1));
    }
    if (has_parts(shape)) {
        const std::string_view part = shape.substr(2);
        if (const Value::List* list = response.as_list()) {
            Value::List out;
            out.reserve(list->size());
            for (const Value& item : *list) {
                out.push_back(shaped(item, part));
            }
            return out;
        }
        if (const Value::Map* map = response.as_map()) {
            Value::Map out;
            for (const auto& [key, item] : *map) {
                out.insert_or_assign(key, shaped(item, part));
            }
            return out;
        }
        return response;
    }
    if (shape == "s" && response.as_int() != nullptr) {
        // Durations are the only numbers that Nomad's CLI prints as strings.
        return to_string(Duration{*response.as_int()});
    }
    const std::vector<ShapeField>* fields = fields_of(shape);
    if (fields == nullptr || response.as_map() == nullptr) {
        return response.is_null() ? zero_of(shape) : response;
    }
    Value::Map out;
    for (const auto& [key, item] : *response.as_map()) {
        if (is_ours(shape, key)) {
            out.insert_or_assign(key, item);
        }
    }
    for (const ShapeField& field : *fields) {
        const Value* given = find_key(response, field.key);
        if (given != nullptr && !given->is_null()) {
            out.insert_or_assign(std::string(field.key), shaped(*given, field.kind));
        } else if (!field.optional) {
            out.insert_or_assign(std::string(field.key), zero_of(field.kind));
        }
    }
    return out;
}

std::string shaped_json(const Value& response, std::string_view shape, int spaces) {
    std::string out;
    append_in_order(out, response, shape);
    return indent_json(out, spaces);
}

expr::Dyn shaped_for_template(const Value& response, std::string_view shape) {
    if (shape.starts_with('?')) {
        return response.is_null() ? null_pointer() : shaped_for_template(response, shape.substr(1));
    }
    if (has_parts(shape)) {
        const std::string_view part = shape.substr(2);
        if (shape.starts_with("[]")) {
            expr::DynList out;
            if (const Value::List* list = response.as_list()) {
                for (const Value& item : *list) {
                    out.push_back(shaped_for_template(item, part));
                }
            }
            return expr::Dyn(std::move(out));
        }
        std::map<std::string, expr::Dyn, std::less<>> out;
        if (const Value::Map* map = response.as_map()) {
            for (const auto& [key, item] : *map) {
                out.insert_or_assign(key, shaped_for_template(item, part));
            }
        }
        return expr::make_map(std::move(out));
    }
    const std::vector<ShapeField>* fields = fields_of(shape);
    if (fields == nullptr) {
        const Value value = response.is_null() ? zero_of(shape) : response;
        const std::string* text = value.as_string();
        return shape == "t" && text != nullptr ? expr::Dyn(printed_time(*text))
                                               : expr::to_dyn(value);
    }
    std::map<std::string, expr::Dyn, std::less<>> out;
    if (const Value::Map* map = response.as_map()) {
        for (const auto& [key, item] : *map) {
            out.insert_or_assign(key, expr::to_dyn(item));
        }
    }
    for (const ShapeField& field : *fields) {
        const Value* given = find_key(response, field.key);
        out.insert_or_assign(
            std::string(field.name),
            shaped_for_template(given == nullptr ? Value() : *given, field.kind)
        );
    }
    return expr::make_struct(std::move(out));
}

}  // namespace nl::cli
