#include "base/search.h"
#include "base/strings.h"
#include "hcl/internal/function_groups.h"
#include "hcl/text.h"

#include <algorithm>

namespace nl::hcl::internal {
namespace {

/// Returns the number of bytes in the first `count` grapheme clusters.
std::size_t cluster_bytes(std::string_view text, std::int64_t count) {
    std::size_t bytes = 0;
    for (std::int64_t i = 0; i < count && bytes < text.size(); ++i) {
        bytes += first_grapheme(text.substr(bytes));
    }
    return bytes;
}

FunctionResult reversed(Arguments a, FunctionEnvironment&) {
    std::string_view rest = a[0].as_string();
    std::string out(rest.size(), '\0');
    while (!rest.empty()) {
        const std::size_t n = first_grapheme(rest);
        rest.copy(out.data() + rest.size() - n, n);
        rest.remove_prefix(n);
    }
    return Value::string(out);
}

FunctionResult substring(Arguments a, FunctionEnvironment&) {
    const auto offset = a[1].as_number().as_int();
    const auto length = a[2].as_number().as_int();
    if (!offset) {
        return not_whole();
    }
    if (!length) {
        return not_whole();
    }
    std::string_view text = a[0].as_string();
    const std::int64_t begin =
        *offset < 0 ? static_cast<std::int64_t>(grapheme_count(text)) + *offset : *offset;
    text.remove_prefix(cluster_bytes(text, begin));
    return Value::string(*length < 0 ? text : text.substr(0, cluster_bytes(text, *length)));
}

/// Whether the code point at the front of `text` is in `set`.
std::size_t matching_front(std::string_view text, std::string_view set) {
    const CodePoint c = decode(text);
    if (c.length == 0) {
        return 0;
    }
    return set.find(text.substr(0, c.length)) != std::string_view::npos ? c.length : 0;
}

std::string_view trimmed(std::string_view text, std::string_view set) {
    while (!text.empty()) {
        const std::size_t n = matching_front(text, set);
        if (n == 0) {
            break;
        }
        text.remove_prefix(n);
    }
    while (!text.empty()) {
        const std::size_t start = strings::character_start(text, text.size() - 1);
        if (matching_front(text.substr(start), set) == 0) {
            break;
        }
        text.remove_suffix(text.size() - start);
    }
    return text;
}

std::string_view trimmed_space(std::string_view text) {
    while (!text.empty()) {
        const CodePoint c = decode(text);
        if (c.length == 0 || !is_space(c.value)) {
            break;
        }
        text.remove_prefix(c.length);
    }
    while (!text.empty()) {
        const std::size_t start = strings::character_start(text, text.size() - 1);
        const CodePoint c = decode(text.substr(start));
        if (c.length == 0 || !is_space(c.value)) {
            break;
        }
        text.remove_suffix(text.size() - start);
    }
    return text;
}

FunctionResult joined(Arguments a, FunctionEnvironment&) {
    std::string out;
    bool first = true;
    std::size_t list = 0;
    for (const Value& items : a.subspan(1)) {
        ++list;
        std::size_t at = 0;
        for (const Value& item : items.items()) {
            if (item.is_null()) {
                return wrong(
                    a.size() > 2
                        ? fmt::format(
                              "element {} of list {} is null; cannot concatenate null values",
                              at,
                              list
                          )
                        : fmt::format("element {} is null; cannot concatenate null values", at),
                    static_cast<int>(list)
                );
            }
            if (!first) {
                out += a[0].as_string();
            }
            first = false;
            out += item.as_string();
            if (out.size() > kMaxTextBytes) {
                return text_too_long();
            }
            ++at;
        }
    }
    return Value::string(out);
}

FunctionResult split(Arguments a, FunctionEnvironment&) {
    const std::string& separator = a[0].as_string();
    std::string_view rest = a[1].as_string();
    constexpr std::size_t kMaxParts = kMaxValueWeight / kNodeWeight;
    if (strings::count(rest, separator) > kMaxParts) {
        return wrong(fmt::format("the result would have more than {} elements", kMaxParts));
    }
    Value::Items items;
    if (separator.empty()) {
        while (!rest.empty()) {
            const CodePoint c = decode(rest);
            const std::size_t n = c.length == 0 ? 1 : c.length;
            items.push_back(Value::string(rest.substr(0, n)));
            rest.remove_prefix(n);
        }
        return Value::list(Kind::String, std::move(items));
    }
    for (const std::string_view part : strings::split(rest, separator)) {
        items.push_back(Value::string(part));
    }
    return Value::list(Kind::String, std::move(items));
}

FunctionResult replaced(Arguments a, FunctionEnvironment&) {
    const std::string& text = a[0].as_string();
    const std::string& from = a[1].as_string();
    const std::string& to = a[2].as_string();
    std::string out;
    if (from.empty()) {
        // Between all characters, as Go does it.
        out = to;
        std::string_view rest = text;
        while (!rest.empty()) {
            const std::size_t n = std::max<std::size_t>(decode(rest).length, 1);
            out += rest.substr(0, n);
            out += to;
            rest.remove_prefix(n);
            if (out.size() > kMaxTextBytes) {
                return text_too_long();
            }
        }
        return Value::string(out);
    }
    std::size_t at = 0;
    while (true) {
        const std::size_t found = strings::find(text, from, at);
        out.append(text, at, found - at);
        if (found == std::string::npos) {
            return Value::string(out);
        }
        out += to;
        at = found + from.size();
        if (out.size() > kMaxTextBytes) {
            return text_too_long();
        }
    }
}

}  // namespace

void add_text_functions(FunctionTable& table) {
    const Parameter str{.name = "str", .type = Kind::String};
    const auto one = [&](std::string_view name,
                         FunctionResult (*call)(Arguments, FunctionEnvironment&)) {
        table[name] = {.parameters = {str}, .call = call};
    };
    one("lower", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        return Value::string(to_lower(a[0].as_string()));
    });
    one("upper", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        return Value::string(to_upper(a[0].as_string()));
    });
    one("title", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        return Value::string(to_title(a[0].as_string()));
    });
    one("strlen", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        return Value::number(static_cast<std::int64_t>(grapheme_count(a[0].as_string())));
    });
    one("strrev", reversed);
    one("reverse", reversed);
    one("chomp", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        std::string_view text = a[0].as_string();
        while (text.ends_with('\n') || text.ends_with('\r')) {
            text.remove_suffix(1);
        }
        return Value::string(text);
    });
    one("trimspace", [](Arguments a, FunctionEnvironment&) -> FunctionResult {
        return Value::string(trimmed_space(a[0].as_string()));
    });
    table["trim"] = {
        .parameters = {str, {.name = "cutset", .type = Kind::String}},
        .call = [](Arguments a, FunctionEnvironment& e) -> FunctionResult {
            // Each character is looked up in the whole cutset.
            constexpr std::size_t kComparisonsPerStep = 1024;
            if (!e.budget.spend(a[0].as_string().size() * a[1].as_string().size() / kComparisonsPerStep)) {
                return over_budget();
            }
            return Value::string(trimmed(a[0].as_string(), a[1].as_string()));
        }
    };
    table["trimprefix"] = {
        .parameters = {str, {.name = "prefix", .type = Kind::String}},
        .call = [](Arguments a, FunctionEnvironment&) -> FunctionResult {
            std::string_view text = a[0].as_string();
            if (text.starts_with(a[1].as_string())) {
                text.remove_prefix(a[1].as_string().size());
            }
            return Value::string(text);
        }
    };
    table["trimsuffix"] = {
        .parameters = {str, {.name = "suffix", .type = Kind::String}},
        .call = [](Arguments a, FunctionEnvironment&) -> FunctionResult {
            std::string_view text = a[0].as_string();
            if (text.ends_with(a[1].as_string())) {
                text.remove_suffix(a[1].as_string().size());
            }
            return Value::string(text);
        }
    };
    table["substr"] = {
        .parameters =
            {str, {.name = "offset", .type = Kind::Number}, {.name = "length", .type = Kind::Number}
            },
        .call = substring
    };
    table["join"] = {
        .parameters = {{.name = "separator", .type = Kind::String}},
        .rest = Parameter{.name = "lists", .type = Type::list(Kind::String)},
        .call = [](Arguments a, FunctionEnvironment& e) -> FunctionResult {
            if (a.size() < 2) {
                return wrong("at least one list is required");
            }
            return joined(a, e);
        }
    };
    table["split"] = {
        .parameters =
            {{.name = "separator", .type = Kind::String}, {.name = "str", .type = Kind::String}},
        .call = split
    };
    table["replace"] = {
        .parameters =
            {str,
             {.name = "substr", .type = Kind::String},
             {.name = "replace", .type = Kind::String}},
        .call = replaced
    };
    table["indent"] = {
        .parameters = {{.name = "spaces", .type = Kind::Number}, str},
        .call = [](Arguments a, FunctionEnvironment&) -> FunctionResult {
            constexpr std::int64_t kMaxSpaces = 10'000;
            const auto spaces = a[0].as_number().as_int();
            if (!spaces || *spaces < 0 || *spaces > kMaxSpaces) {
                return spaces ? wrong(fmt::format(
                                    "a whole number from 0 to {} is required", kMaxSpaces
                                ))
                              : not_whole();
            }
            const std::string pad = "\n" + std::string(static_cast<std::size_t>(*spaces), ' ');
            std::string out;
            for (const char c : a[1].as_string()) {
                if (c == '\n') {
                    out += pad;
                } else {
                    out += c;
                }
                if (out.size() > kMaxTextBytes) {
                    return text_too_long();
                }
            }
            return Value::string(out);
        }
    };
}

}  // namespace nl::hcl::internal
