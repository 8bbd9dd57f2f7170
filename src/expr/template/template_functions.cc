// consul-template's functions that need nothing of the world around them.

#include "expr/template/template_functions.h"

#include "base/bytes.h"
#include "base/search.h"
#include "base/strings.h"
#include "expr/template/template_calls.h"
#include "hcl/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace nl::expr {
namespace {

using Args = TemplateArguments;

constexpr std::size_t kMaxLoop = 1'000'000;

Result<void> want(const Args& a, std::size_t least, std::size_t most) {
    if (a.size() < least || a.size() > most) {
        return wrong(
            least == most
                ? fmt::format("wrong number of args: want {} got {}", least, a.size())
                : fmt::format("wrong number of args: want {} to {} got {}", least, most, a.size())
        );
    }
    return {};
}

template <class F>
TemplateFunction text_to(F f) {
    return [f](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return Dyn(f(str(a[0])));
    };
}
/// Of an argument and, last (where a pipeline puts it), the text.
template <class F>
TemplateFunction text_with(F f) {
    return [f](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        return Dyn(f(str(a[0]), str(a[1])));
    };
}

/// Each word's first letter; an apostrophe, a dot or a colon between letters is part of the word.
std::string title(const std::string& text) {
    const auto in_word = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_' || static_cast<unsigned char>(c) >= 0x80;
    };
    std::string out;
    bool start = true;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (start && in_word(c)) {
            std::size_t end = i + 1;
            while (end < text.size() && strings::is_continuation(text[end])) {
                ++end;
            }
            out += hcl::to_upper(std::string_view(text).substr(i, end - i));
            i = end - 1;
        } else {
            out.push_back(c);
        }
        const bool joins = (c == '\'' || c == '.' || c == ':') && !start && i + 1 < text.size() &&
                           in_word(text[i + 1]);
        start = !in_word(c) && !joins;
    }
    return out;
}

/// An empty `from` is found around every character.
std::string replace_all(const std::string& from, const std::string& to, const std::string& text) {
    if (!from.empty()) {
        return replace_text(text, from, to);
    }
    std::string out = to;
    for (std::size_t i = 0; i < text.size() && budget::allows_text(out.size()); ++i) {
        out.push_back(text[i]);
        if (i + 1 == text.size() || !strings::is_continuation(text[i + 1])) {
            out += to;
        }
    }
    return out;
}

/// Empty text has no parts.
DynList split(std::string_view by, std::string_view text) {
    return text.empty() ? DynList() : split_text(by, text);
}

Result<Dyn> arithmetic(char operation, const Args& a) {
    NL_TRY_VOID(want(a, 2, 2));
    // A pipeline puts the first operand last: {{ 6 | divide 2 }} is 3.
    const Dyn& right = a[0];
    const Dyn& left = a[1];
    for (const Dyn* operand : {&left, &right}) {
        if (operand->as_int() == nullptr && operand->as_float() == nullptr) {
            return wrong(fmt::format("unknown type for {} ({})", operand->text(), operand->kind()));
        }
    }
    if (left.as_float() != nullptr || right.as_float() != nullptr) {
        const double x = to_float(left);
        const double y = to_float(right);
        switch (operation) {
            case '+':
                return x + y;
            case '-':
                return x - y;
            case '*':
                return x * y;
            case '/':
                return x / y;
            case '<':
                return std::min(x, y);
            case '>':
                return std::max(x, y);
            default:
                return wrong("modulo: floating-point operands are not supported");
        }
    }
    const std::int64_t x = *left.as_int();
    const std::int64_t y = *right.as_int();
    if ((operation == '/' || operation == '%') && y == 0) {
        return wrong("division by zero");
    }
    if ((operation == '/' || operation == '%') && y == -1) {
        return operation == '/' ? Dyn(static_cast<std::int64_t>(0 - static_cast<std::uint64_t>(x)))
                                : Dyn(0);
    }
    const auto ux = static_cast<std::uint64_t>(x);
    const auto uy = static_cast<std::uint64_t>(y);
    switch (operation) {
        case '+':
            return static_cast<std::int64_t>(ux + uy);
        case '-':
            return static_cast<std::int64_t>(ux - uy);
        case '*':
            return static_cast<std::int64_t>(ux * uy);
        case '/':
            return x / y;
        case '%':
            return x % y;
        case '<':
            return std::min(x, y);
        default:
            return std::max(x, y);
    }
}

Result<Dyn> loop(Args& a) {
    NL_TRY_VOID(want(a, 1, 2));
    std::array<std::int64_t, 2> bounds{0, 0};
    for (std::size_t i = 0; i < a.size(); ++i) {
        if (a[i].as_list() != nullptr || a[i].as_object() != nullptr || a[i].is_nil()) {
            return wrong(fmt::format("loop: bad argument type {}", a[i].kind()));
        }
        bounds[a.size() == 1 ? 1 : i] = to_int(a[i]);
    }
    if (bounds[1] > bounds[0] &&
        static_cast<std::uint64_t>(bounds[1]) - static_cast<std::uint64_t>(bounds[0]) > kMaxLoop) {
        return wrong(fmt::format("loop: more than {} iterations", kMaxLoop));
    }
    DynList out;
    for (std::int64_t i = bounds[0]; i < bounds[1]; ++i) {
        out.emplace_back(i);
    }
    return out;
}

bool member(const Dyn& item, const Dyn& of) {
    if (const DynList* list = of.as_list()) {
        const std::string wanted = item.text();
        return std::ranges::any_of(*list, [&](const Dyn& one) {
            return one.as_string() != nullptr ? *one.as_string() == wanted : one.text() == wanted;
        });
    }
    if (const DynObject* map = of.as_object()) {
        return map->fields.contains(str(item));
    }
    const std::string* text = of.as_string();
    return text != nullptr && budget::spend_bytes(text->size() * kTextProcessingFactor) &&
           strings::find(*text, str(item)) != std::string::npos;
}

/// contains… of a list of wanted items (first) and a list.
template <class Decide>
TemplateFunction contains_some(Decide decide) {
    return [decide](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        std::size_t wanted = 0;
        std::size_t found = 0;
        if (const DynList* list = a[0].as_list()) {
            for (const Dyn& item : *list) {
                if (std::size_t bytes = 0; a[1].as_object() == nullptr && !charge_walk(a[1], bytes)) {
                    break;
                }
                ++wanted;
                found += member(item, a[1]) ? 1U : 0U;
            }
        } else {
            wanted = 1;
            found = member(a[0], a[1]) ? 1U : 0U;
        }
        return decide(wanted, found);
    };
}

Dyn field_of(const Dyn& item, std::string_view name) {
    const DynObject* object = item.as_object();
    if (object == nullptr) {
        return {};
    }
    const auto at = object->fields.find(name);
    return at == object->fields.end() ? Dyn() : at->second;
}

/// Groups of a list: under each key (the last argument is the list).
template <class Keys>
Result<Dyn> group(const Dyn& list, Keys keys_of) {
    std::map<std::string, DynList, std::less<>> groups;
    if (const DynList* items = list.as_list()) {
        for (const Dyn& item : *items) {
            for (const std::string& key : keys_of(item)) {
                groups[key].push_back(item);
            }
        }
    }
    std::map<std::string, Dyn, std::less<>> out;
    for (auto& [key, items] : groups) {
        out.emplace(key, Dyn(std::move(items)));
    }
    return make_map(std::move(out));
}

/// Key-value pairs into a tree of maps, by '/'.
Result<Dyn> explode(const std::map<std::string, Dyn, std::less<>>& pairs) {
    Value::Map tree;
    for (const auto& [path, value] : pairs) {
        Value::Map* at = &tree;
        const DynList parts = split("/", std::string(strings::trim(path, "/")));
        if (!budget::allows_depth(parts.size()) || !budget::spend(4 * parts.size())) {
            return Dyn();
        }
        const auto conflict = [&](std::size_t count) {
            const DynList prefix(parts.begin(), parts.begin() + static_cast<std::ptrdiff_t>(count));
            return wrong(fmt::format(
                "key \"{}\" has a value and also keys below it; rename or delete one of them",
                join_strings("/", prefix)
            ));
        };
        for (std::size_t i = 0; i + 1 < parts.size(); ++i) {
            Value& next = at->try_emplace(*parts[i].as_string(), Value::Map{}).first->second;
            if (next.as_map() == nullptr) {
                return conflict(i + 1);
            }
            at = next.as_map();
        }
        // Consul marks a folder with an empty key that ends in a slash.
        const bool is_folder = path.ends_with('/') && str(value).empty();
        if (!parts.empty() &&
            !at->try_emplace(*parts.back().as_string(), is_folder ? Value(Value::Map{}) : to_value(value)).second &&
            !is_folder) {
            return conflict(parts.size());
        }
    }
    return to_dyn(Value(std::move(tree)));
}

void merge_into(
    DynObject& into, const DynObject& from, bool override_old, int depth
) {  // NOLINT(misc-no-recursion)
    for (const auto& [key, value] : from.fields) {
        const auto at = into.fields.find(key);
        if (at == into.fields.end()) {
            into.fields.emplace(key, value);
            continue;
        }
        DynObject* mine = at->second.as_object();
        const DynObject* theirs = value.as_object();
        if (mine != nullptr && theirs != nullptr && depth < kMaxTemplateDepth) {
            auto copy = std::make_shared<DynObject>(*mine);
            merge_into(*copy, *theirs, override_old, depth + 1);
            at->second = Dyn(std::move(copy));
        } else if (override_old) {
            at->second = value;
        }
    }
}

TemplateFunction merge(bool override_old) {
    // The first map gets what it does not have, or everything, from the second.
    return [override_old](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        const DynObject* into = a[0].as_object();
        const DynObject* from = a[1].as_object();
        if (from == nullptr || into == nullptr) {
            return wrong("mergeMap: both arguments must be maps");
        }
        auto out = std::make_shared<DynObject>(*into);
        merge_into(*out, *from, override_old, 0);
        return Dyn(std::move(out));
    };
}

Result<Dyn> parse_number(const std::string& text, std::string_view function, bool is_unsigned) {
    if (text.empty()) {
        return Dyn(0);
    }
    std::string_view digits = text;
    if (digits.starts_with('+')) {
        digits.remove_prefix(1);
    }
    std::int64_t value = 0;
    const char* end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, value);
    if (error != std::errc{} || stop != end || (is_unsigned && value < 0)) {
        return wrong(
            fmt::format("{}: strconv.Parse: parsing {}: invalid syntax", function, go_quote(text))
        );
    }
    return value;
}

std::string base64_url(std::string text) {
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return text;
}

void add_text(TemplateFunctions& f) {
    f["toLower"] = text_to([](const std::string& s) { return hcl::to_lower(s); });
    f["toUpper"] = text_to([](const std::string& s) { return hcl::to_upper(s); });
    f["toTitle"] = text_to([](const std::string& s) { return title(s); });
    f["trimSpace"] = text_to([](const std::string& s) { return std::string(strings::trim(s)); });
    f["trim"] = text_with([](const std::string& set, const std::string& s) {
        return std::string(trim_text(s, set));
    });
    f["trimPrefix"] = text_with([](const std::string& p, const std::string& s) {
        return s.starts_with(p) ? s.substr(p.size()) : s;
    });
    f["trimSuffix"] = text_with([](const std::string& p, const std::string& s) {
        return s.ends_with(p) ? s.substr(0, s.size() - p.size()) : s;
    });
    f["split"] = text_with([](const std::string& by, const std::string& s) {
        return split(by, strings::trim(s));
    });
    f["join"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        return a[1].as_list() != nullptr ? join_strings(str(a[0]), *a[1].as_list()) : "";
    };
    f["splitToMap"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 3, 3));
        std::map<std::string, Dyn, std::less<>> out;
        const std::string separator = str(a[1]);
        for (const Dyn& item : split(str(a[0]), str(a[2]))) {
            const std::string text = str(item);
            const std::size_t at = strings::find(text, separator);
            if (at != std::string::npos) {
                out.insert_or_assign(text.substr(0, at), Dyn(text.substr(at + separator.size())));
            }
        }
        return make_map(std::move(out));
    };
    f["replaceAll"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 3, 3));
        return replace_all(str(a[0]), str(a[1]), str(a[2]));
    };
    f["regexReplaceAll"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 3, 3));
        NL_TRY(std::string out, regex_replace(str(a[0]), str(a[1]), str(a[2]), false));
        return Dyn(std::move(out));
    };
    f["regexMatch"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        NL_TRY(const bool out, regex_matches(str(a[0]), str(a[1])));
        return Dyn(out);
    };
    f["indent"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        const std::int64_t spaces = to_int(a[0]);
        if (spaces < 0 || spaces > 1000) {
            return wrong("indent: the number of spaces must be between 0 and 1000");
        }
        const std::string prefix(static_cast<std::size_t>(spaces), ' ');
        const std::string text = str(a[1]);
        std::string out;
        for (std::size_t at = 0; at < text.size() && budget::allows_text(out.size());) {
            const std::size_t end = std::min(text.find('\n', at), text.size());
            out += (end > at ? prefix : "") + text.substr(at, end - at) +
                   (end < text.size() ? "\n" : "");
            at = end + 1;
        }
        return out;
    };
    f["sha256Hex"] =
        text_to([](const std::string& s) { return hex_encode(template_digest("sha256", s)); });
    f["md5sum"] =
        text_to([](const std::string& s) { return hex_encode(template_digest("md5", s)); });
    f["hmacSHA256Hex"] = text_with([](const std::string& text, const std::string& key) {
        return hex_encode(template_hmac_sha256(key, text));
    });
    f["base64Encode"] = text_to([](const std::string& s) { return base64_encode(s); });
    f["base64URLEncode"] =
        text_to([](const std::string& s) { return base64_url(base64_encode(s)); });
    const auto decode = [](bool url) {
        return [url](Args& a) -> Result<Dyn> {
            NL_TRY_VOID(want(a, 1, 1));
            std::string text = str(a[0]);
            if (url) {
                std::ranges::replace(text, '-', '+');
                std::ranges::replace(text, '_', '/');
            }
            auto bytes = base64_decode(text);
            if (!bytes) {
                return wrong("base64Decode: illegal base64 data");
            }
            return Dyn(std::string(bytes->begin(), bytes->end()));
        };
    };
    f["base64Decode"] = decode(false);
    f["base64URLDecode"] = decode(true);
}

void add_numbers(TemplateFunctions& f) {
    const auto calculate = [](char operation) {
        return [operation](Args& a) { return arithmetic(operation, a); };
    };
    f["add"] = calculate('+');
    f["subtract"] = calculate('-');
    f["multiply"] = calculate('*');
    f["divide"] = calculate('/');
    f["modulo"] = calculate('%');
    f["minimum"] = calculate('<');
    f["maximum"] = calculate('>');
    f["loop"] = loop;
    f["parseBool"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        const std::string text = str(a[0]);
        constexpr std::array<std::string_view, 6> kYes{"1", "t", "T", "true", "TRUE", "True"};
        constexpr std::array<std::string_view, 6> kNo{"0", "f", "F", "false", "FALSE", "False"};
        if (text.empty() || std::ranges::find(kNo, text) != kNo.end()) {
            return false;
        }
        if (std::ranges::find(kYes, text) != kYes.end()) {
            return true;
        }
        return wrong(
            fmt::format("parseBool: strconv.ParseBool: parsing {}: invalid syntax", go_quote(text))
        );
    };
    f["parseFloat"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        const std::string text = str(a[0]);
        double value = 0;
        const char* end = text.data() + text.size();
        const auto [stop, error] = std::from_chars(text.data(), end, value);
        if (!text.empty() && (error != std::errc{} || stop != end)) {
            return wrong(fmt::format(
                "parseFloat: strconv.ParseFloat: parsing {}: invalid syntax", go_quote(text)
            ));
        }
        return value;
    };
    f["parseInt"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return parse_number(str(a[0]), "parseInt", false);
    };
    f["parseUint"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return parse_number(str(a[0]), "parseUint", true);
    };
}

/// Pairs by the first part of their keys, and then by the rest, which becomes their key.
Result<Dyn> by_key(Args& a) {
    NL_TRY_VOID(want(a, 1, 1));
    std::map<std::string, Dyn, std::less<>> folders;
    for (const Dyn& pair : a[0].as_list() != nullptr ? *a[0].as_list() : DynList{}) {
        const std::string key = str(field_of(pair, "Key"));
        const std::size_t slash = key.find('/');
        if (slash == std::string::npos || slash + 1 == key.size()) {
            continue;
        }
        auto fields = pair.as_object()->fields;
        fields.insert_or_assign("Key", key.substr(slash + 1));
        const Dyn& folder = folders.try_emplace(key.substr(0, slash), make_map({})).first->second;
        folder.as_object()->set(key.substr(slash + 1), make_struct(std::move(fields)));
    }
    return make_map(std::move(folders));
}

/// What one key of byMeta, "zone" or "shard|int", adds to the name of an instance's group.
Result<std::string> meta_part(const Dyn& instance, const std::string& key) {
    constexpr std::string_view kAsNumber = "|int";
    budget::spend_bytes(key.size());
    const bool as_number = key.ends_with(kAsNumber);
    const std::string name = key.substr(0, key.size() - (as_number ? kAsNumber.size() : 0));
    std::string value = str(field_of(field_of(instance, "ServiceMeta"), name));
    budget::spend_bytes(value.size());
    if (as_number) {
        NL_TRY(const Dyn number, parse_number(value, "byMeta", false));
        return fmt::format("{:05}", to_int(number));
    }
    return regex_replace(
        "[^a-zA-Z0-9_-]", "_", value.empty() ? fmt::format("_no_{}_", name) : value, true
    );
}

Result<Dyn> by_meta(Args& a) {
    NL_TRY_VOID(want(a, 2, 2));
    std::map<std::string, DynList> groups;
    std::size_t name_bytes = 0;
    const DynList keys = split(",", str(a[0]));
    for (const Dyn& instance : a[1].as_list() != nullptr ? *a[1].as_list() : DynList{}) {
        std::string name;
        for (const Dyn& key : keys) {
            NL_TRY(const std::string part, meta_part(instance, str(key)));
            name += (name.empty() ? "" : "_") + part;
            if (!budget::spend(1) || !budget::allows_text(name.size())) {
                return Dyn();
            }
        }
        name_bytes += groups.contains(name) ? 0 : name.size();
        if (!budget::allows_memory(name_bytes)) {
            return Dyn();
        }
        groups[name].push_back(instance);
    }
    return make_map({groups.begin(), groups.end()});
}

void add_lists(TemplateFunctions& f) {
    f["in"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        return member(a[1], a[0]);
    };
    f["contains"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 2, 2));
        return member(a[0], a[1]);
    };
    f["containsAll"] = contains_some([](std::size_t w, std::size_t n) { return w == n; });
    f["containsAny"] = contains_some([](std::size_t, std::size_t n) { return n > 0; });
    f["containsNone"] = contains_some([](std::size_t, std::size_t n) { return n == 0; });
    f["containsNotAll"] = contains_some([](std::size_t w, std::size_t n) { return n < w; });
    f["byKey"] = by_key;
    f["byTag"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return group(a[0], [](const Dyn& item) {
            std::vector<std::string> keys;
            const Dyn tags = field_of(item, "Tags");
            for (const Dyn& tag : tags.as_list() != nullptr ? *tags.as_list() : DynList{}) {
                keys.push_back(str(tag));
            }
            return keys;
        });
    };
    f["byPort"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return group(a[0], [](const Dyn& item) {
            return std::vector<std::string>{field_of(item, "Port").text()};
        });
    };
    f["byMeta"] = by_meta;
    f["explode"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        std::map<std::string, Dyn, std::less<>> pairs;
        for (const Dyn& item : a[0].as_list() != nullptr ? *a[0].as_list() : DynList{}) {
            pairs.insert_or_assign(str(field_of(item, "Key")), field_of(item, "Value"));
        }
        return explode(pairs);
    };
    f["explodeMap"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        if (a[0].as_object() == nullptr) {
            return wrong("explodeMap: only a map can be exploded");
        }
        return explode(a[0].as_object()->fields);
    };
    f["mergeMap"] = merge(false);
    f["mergeMapWithOverride"] = merge(true);
}

void add_debugging(TemplateFunctions& f) {
    const auto dump = [](Args& a) -> Result<Dyn> {
        std::string out;
        for (const Dyn& value : a) {
            out += fmt::format("({}) {}\n", value.kind(), go_sprintf("%#v", {value}));
        }
        return out;
    };
    // Those without an s print where nobody looks.
    const auto nothing = [](Args&) -> Result<Dyn> { return ""; };
    f["spew_dump"] = nothing;
    f["spew_sdump"] = dump;
    const auto print = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1000));
        return go_sprintf(str(a[0]), {a.begin() + 1, a.end()});
    };
    f["spew_printf"] = nothing;
    f["spew_sprintf"] = print;
}

}  // namespace

TemplateFunctions pure_template_functions() {
    static const TemplateWorld kNoWorld;
    TemplateFunctions f;
    add_text(f);
    add_numbers(f);
    add_lists(f);
    add_debugging(f);
    add_scratch_function(f, kNoWorld);
    add_data_functions(f);
    add_sprig_functions(f, kNoWorld);
    add_more_sprig_functions(f, kNoWorld);
    return f;
}

TemplateFunctions template_functions(const TemplateWorld& world) {
    TemplateFunctions f;
    add_text(f);
    add_numbers(f);
    add_lists(f);
    add_debugging(f);
    add_data_functions(f);
    add_scratch_function(f, world);
    add_world_functions(f, world);
    add_sprig_functions(f, world);
    add_more_sprig_functions(f, world);
    // Allowed or not, these reach outside of the task: they are known so that the refusal is clear.
    for (const char* name : {"executeTemplate", "plugin", "writeToFile"}) {
        f[name] = [name = std::string(name)](Args&) -> Result<Dyn> {
            return wrong(fmt::format("function \"{}\" is not supported on this node", name));
        };
    }
    for (auto& [name, function] : f) {
        if (std::ranges::any_of(world.denied, [&](const std::string& pattern) {
                return strings::glob_matches(pattern, name);
            })) {
            function = [](Args&) -> Result<Dyn> { return wrong("function is disabled"); };
        }
    }
    return f;
}

void add_data_functions(TemplateFunctions& f) {
    f["parseJSON"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        const std::string text = str(a[0]);
        if (text.empty()) {
            return make_map({});
        }
        auto value = parse_json(text);
        return value ? value : wrong("parseJSON: " + value.error().message);
    };
    f["parseYAML"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        const std::string text = str(a[0]);
        if (text.empty()) {
            return make_map({});
        }
        auto value = parse_yaml(text);
        return value ? value : wrong("parseYAML: " + value.error().message);
    };
    const auto json = [](bool pretty, bool escape) {
        return [pretty, escape](Args& a) -> Result<Dyn> {
            NL_TRY_VOID(want(a, 1, 1));
            return to_json(a[0], pretty, escape);
        };
    };
    f["toJSON"] = json(false, true);
    f["toJSONPretty"] = json(true, true);
    f["toUnescapedJSON"] = json(false, false);
    f["toUnescapedJSONPretty"] = json(true, false);
    f["toYAML"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        return to_yaml(a[0]);
    };
    f["toTOML"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(want(a, 1, 1));
        NL_TRY(std::string out, to_toml(a[0]));
        return Dyn(std::move(out));
    };
}

}  // namespace nl::expr
