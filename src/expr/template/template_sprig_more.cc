// Sprig's version, URL and duration functions, and aliases such as "mustFirst" and "osBase".
// Follows Sprig's documentation, and Masterminds/semver for constraints.

#include "base/letters.h"
#include "base/saturate.h"
#include "base/time.h"
#include "expr/template/template_calls.h"
#include "expr/template/template_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::expr {
namespace {

using Args = TemplateArguments;

Result<void> expect(const Args& a, std::size_t count) {
    return a.size() == count
               ? Result<void>()
               : wrong(fmt::format("wrong number of args: want {} got {}", count, a.size()));
}

// ---- versions

struct SemanticVersion {
    std::array<std::int64_t, 3> numbers{};
    /// How many of them were written.
    std::size_t given{};
    std::string pre;
};

std::optional<SemanticVersion> parse_version(std::string_view text) {
    SemanticVersion out;
    text.remove_prefix(text.starts_with('v') ? 1 : 0);
    text = text.substr(0, text.find('+'));
    if (const std::size_t dash = text.find('-'); dash != std::string_view::npos) {
        out.pre = text.substr(dash + 1);
        text = text.substr(0, dash);
    }
    while (out.given < out.numbers.size()) {
        const std::size_t dot = std::min(text.find('.'), text.size());
        const std::string_view part = text.substr(0, dot);
        if (part == "x" || part == "X" || part == "*" || (part.empty() && out.given == 0)) {
            return out;
        }
        std::int64_t& number = out.numbers[out.given];
        const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), number);
        if (error != std::errc{} || end != part.data() + part.size()) {
            return std::nullopt;
        }
        ++out.given;
        if (dot == text.size()) {
            return out;
        }
        text.remove_prefix(dot + 1);
    }
    return std::nullopt;
}

/// Compares pre-release tags. Numeric identifiers and shorter lists sort first, and a release sorts
/// last.
int compare_pre(std::string_view a, std::string_view b) {
    if (a.empty() || b.empty()) {
        return a.empty() && b.empty() ? 0 : a.empty() ? 1 : -1;
    }
    while (!a.empty() && !b.empty()) {
        const std::string_view x = a.substr(0, a.find('.'));
        const std::string_view y = b.substr(0, b.find('.'));
        a.remove_prefix(std::min(x.size() + 1, a.size()));
        b.remove_prefix(std::min(y.size() + 1, b.size()));
        const auto is_number = [](std::string_view s) {
            return s.find_first_not_of("0123456789") == std::string_view::npos;
        };
        if (is_number(x) != is_number(y)) {
            return is_number(x) ? -1 : 1;
        }
        if (is_number(x) && x.size() != y.size()) {
            return x.size() < y.size() ? -1 : 1;
        }
        if (x != y) {
            return x < y ? -1 : 1;
        }
    }
    return a.empty() && b.empty() ? 0 : a.empty() ? -1 : 1;
}

int compare(const SemanticVersion& a, const SemanticVersion& b) {
    return a.numbers != b.numbers ? (a.numbers < b.numbers ? -1 : 1) : compare_pre(a.pre, b.pre);
}

/// Whether the first `count` numbers are those of the constraint.
bool agrees(const SemanticVersion& v, const SemanticVersion& wanted, std::size_t count) {
    return std::equal(v.numbers.begin(), v.numbers.begin() + count, wanted.numbers.begin());
}

bool satisfies(const SemanticVersion& v, std::string_view sign, const SemanticVersion& wanted) {
    // A pre-release matches only constraints that specify one.
    if (!v.pre.empty() && wanted.pre.empty()) {
        return false;
    }
    const int order = compare(v, wanted);
    const bool whole = wanted.given == v.numbers.size();
    if (sign == "!=") {
        return whole ? order != 0 : !agrees(v, wanted, wanted.given);
    }
    if (sign == ">") {
        return order > 0 && (whole || !agrees(v, wanted, wanted.given));
    }
    if (sign == "<") {
        return order < 0;
    }
    if (sign == ">=" || sign == "=>") {
        return order >= 0;
    }
    if (sign == "<=" || sign == "=<") {
        return order <= 0 || (!whole && agrees(v, wanted, wanted.given));
    }
    if (sign == "^") {
        // The components up to the first nonzero one must match.
        std::size_t fixed = 0;
        while (fixed < wanted.given && wanted.numbers[fixed] == 0) {
            ++fixed;
        }
        return order >= 0 && agrees(v, wanted, std::min(fixed + 1, wanted.given));
    }
    if (sign == "~" || sign == "~>") {
        return order >= 0 && agrees(v, wanted, std::min<std::size_t>(wanted.given, 2));
    }
    return whole ? order == 0 : agrees(v, wanted, wanted.given);
}

Result<bool> satisfies_all(const SemanticVersion& v, std::string_view rules) {
    std::string text(rules);
    if (const std::size_t to = text.find(" - "); to != std::string::npos) {
        text = ">=" + text.substr(text.find_first_not_of(' '), to) + " <=" + text.substr(to + 3);
    }
    std::ranges::replace(text, ',', ' ');
    constexpr std::string_view kSigns = "=!<>~^";
    std::string_view rest = text;
    bool all = true;
    while (rest.find_first_not_of(' ') != std::string_view::npos) {
        rest.remove_prefix(rest.find_first_not_of(' '));
        const std::size_t signs = std::min(rest.find_first_not_of(kSigns), rest.size());
        const std::string_view sign = rest.substr(0, signs);
        rest.remove_prefix(signs);
        rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
        const std::string_view number = rest.substr(0, rest.find(' '));
        rest.remove_prefix(number.size());
        const auto wanted = parse_version(number);
        if (!wanted) {
            return wrong(fmt::format("improper constraint: {}", rules));
        }
        all = all && satisfies(v, sign, *wanted);
    }
    return all;
}

Result<Dyn> semver_compare(Args& a) {
    NL_TRY_VOID(expect(a, 2));
    const auto version = parse_version(str(a[1]));
    if (!version || version->given == 0) {
        return wrong("Invalid Semantic Version");
    }
    const std::string rules = str(a[0]);
    // Each rule can compare the whole pre-release.
    if (!budget::spend_bytes(rules.size() * version->pre.size())) {
        return false;
    }
    for (std::size_t at = 0; at <= rules.size();) {
        const std::size_t end = std::min(rules.find("||", at), rules.size());
        NL_TRY(
            const bool fits, satisfies_all(*version, std::string_view(rules).substr(at, end - at))
        );
        if (fits) {
            return true;
        }
        at = end + 2;
    }
    return false;
}

// ---- URLs

Result<Dyn> url_parse(Args& a) {
    NL_TRY_VOID(expect(a, 1));
    const std::string whole = str(a[0]);
    std::string_view rest = whole;
    std::map<std::string, Dyn, std::less<>> out;
    const auto cut = [&](std::string_view sign) {
        const std::size_t at = std::min(rest.find(sign), rest.size());
        const std::string_view after = rest.substr(std::min(at + sign.size(), rest.size()));
        rest = rest.substr(0, at);
        return std::string(after);
    };
    out["fragment"] = cut("#");
    out["query"] = cut("?");
    const std::size_t colon = rest.find(':');
    const bool has_scheme = colon != std::string_view::npos && colon > 0 &&
                            rest.substr(0, colon).find_first_of("/@") == std::string_view::npos;
    out["scheme"] = std::string(has_scheme ? rest.substr(0, colon) : "");
    rest.remove_prefix(has_scheme ? colon + 1 : 0);
    std::string_view host;
    std::string_view user;
    if (rest.starts_with("//")) {
        rest.remove_prefix(2);
        host = rest.substr(0, rest.find('/'));
        rest.remove_prefix(host.size());
        if (const std::size_t at = host.rfind('@'); at != std::string_view::npos) {
            user = host.substr(0, at);
            host.remove_prefix(at + 1);
        }
    }
    const bool opaque = has_scheme && host.empty() && !rest.empty() && !rest.starts_with('/');
    std::string_view name = host;
    if (name.starts_with('[')) {
        name = name.substr(1, name.find(']') - 1);
    } else {
        name = name.substr(0, name.rfind(':'));
    }
    out["userinfo"] = std::string(user);
    out["host"] = std::string(host);
    out["hostname"] = std::string(name);
    out["opaque"] = std::string(opaque ? rest : "");
    out["path"] = std::string(opaque ? "" : rest);
    return make_map(std::move(out));
}

Result<Dyn> url_join(Args& a) {
    NL_TRY_VOID(expect(a, 1));
    if (a[0].as_object() == nullptr) {
        return wrong("urlJoin: the argument must be a dict");
    }
    const auto part = [&](std::string_view name) {
        const auto& fields = a[0].as_object()->fields;
        const auto at = fields.find(name);
        return at == fields.end() ? std::string() : str(at->second);
    };
    const auto with = [](const std::string& before, const std::string& text, const char* after) {
        return text.empty() ? std::string() : before + text + after;
    };
    std::string out = with("", part("scheme"), ":");
    if (!part("opaque").empty()) {
        out += part("opaque");
    } else {
        out += with("//", with("", part("userinfo"), "@") + part("host"), "");
        const std::string path = part("path");
        out += (!path.empty() && !path.starts_with('/') && !part("host").empty() ? "/" : "") + path;
    }
    return out + with("?", part("query"), "") + with("#", part("fragment"), "");
}

// ---- times and strings

Result<Dyn> duration_round(Args& a) {
    NL_TRY_VOID(expect(a, 1));
    const std::int64_t given =
        a[0].as_string() != nullptr
            ? parse_unclamped_duration(*a[0].as_string()).value_or(Duration{}).ns
            : to_int(a[0]);
    constexpr std::int64_t kSecond = 1'000'000'000;
    constexpr std::int64_t kDay = 24 * 3600 * kSecond;
    constexpr std::array<std::pair<std::int64_t, const char*>, 7> kUnits{
        {{365 * kDay, "y"},
         {30 * kDay, "mo"},
         {kDay, "d"},
         {3600 * kSecond, "h"},
         {60 * kSecond, "m"},
         {kSecond, "s"},
         {INT64_MAX, ""}}
    };
    const std::int64_t size = given == INT64_MIN ? INT64_MAX : std::abs(given);
    for (const auto& [unit, sign] : kUnits) {
        if (size > unit) {
            return fmt::format("{}{}{}", given < 0 ? "-" : "", size / unit, sign);
        }
    }
    return "0s";
}

/// Truncates both ends, marking omissions with "...".
Result<Dyn> abbreviate_both(Args& a) {
    NL_TRY_VOID(expect(a, 3));
    const std::string text = str(a[2]);
    const auto size = static_cast<std::int64_t>(text.size());
    const std::int64_t left = std::clamp<std::int64_t>(to_int(a[0]), 0, size);
    const std::int64_t width = to_int(a[1]);
    if (width < 4 || (left > 0 && width < 7) || size <= width) {
        return text;
    }
    const std::int64_t kept = width - 3;
    const std::int64_t from = size - left < kept ? size - kept : left;
    const auto piece = [&](std::int64_t start, std::int64_t count) {
        return text.substr(static_cast<std::size_t>(start), static_cast<std::size_t>(count));
    };
    if (from <= 4) {
        return piece(0, kept) + "...";
    }
    return from + kept < size ? "..." + piece(from, kept - 3) + "..."
                              : "..." + piece(size - kept, kept);
}

/// Functions that take a list, and which argument it is.
constexpr std::array<std::pair<const char*, std::size_t>, 14> kOfLists{
    {{"first", 0},
     {"last", 0},
     {"rest", 0},
     {"initial", 0},
     {"append", 0},
     {"push", 0},
     {"prepend", 0},
     {"reverse", 0},
     {"uniq", 0},
     {"without", 0},
     {"compact", 0},
     {"slice", 0},
     {"has", 1},
     {"chunk", 1}}
};

/// Functions that generate keys, certificates or password hashes would change the file on every
/// render.
constexpr std::array<const char*, 16> kUnsupportedSprigFunctions{
    "ago",
    "bcrypt",
    "buildCustomCert",
    "decryptAES",
    "derivePassword",
    "encryptAES",
    "genCA",
    "genCAWithKey",
    "genPrivateKey",
    "genSelfSignedCert",
    "genSelfSignedCertWithKey",
    "genSignedCert",
    "genSignedCertWithKey",
    "htpasswd",
    "mustToDate",
    "toDate"
};

}  // namespace

void add_more_sprig_functions(TemplateFunctions& f, const TemplateWorld& world) {
    const auto name_of = [](std::string_view name) { return "sprig_" + std::string(name); };
    const auto must = [](std::string name) {
        name[0] = upper_case(name[0]);
        return "sprig_must" + name;
    };
    for (const auto& [name, at] : kOfLists) {
        TemplateFunction checked = [inner = f.at(name_of(name)), name, at](Args& a) -> Result<Dyn> {
            if (at < a.size() && a[at].as_list() == nullptr && !a[at].is_nil()) {
                return wrong(fmt::format("Cannot find {} on type {}", name, a[at].kind()));
            }
            return inner(a);
        };
        f[must(name)] = checked;
        f[name_of(name)] = std::move(checked);
    }
    for (const char* name :
         {"regexMatch",
          "regexFind",
          "regexFindAll",
          "regexReplaceAll",
          "regexReplaceAllLiteral",
          "regexSplit",
          "toPrettyJson",
          "toRawJson",
          "deepCopy"}) {
        f[must(name)] = f.at(name_of(name));
    }
    for (const char* name : {"base", "dir", "clean", "ext", "isAbs"}) {
        std::string other = name;
        other[0] = upper_case(other[0]);
        f["sprig_os" + other] = f.at(name_of(name));
    }
    f["sprig_semverCompare"] = semver_compare;
    f["sprig_urlParse"] = url_parse;
    f["sprig_urlJoin"] = url_join;
    f["sprig_durationRound"] = duration_round;
    f["sprig_abbrevboth"] = abbreviate_both;
    f["sprig_add1f"] = [](Args& a) -> Result<Dyn> {
        NL_TRY_VOID(expect(a, 1));
        return to_float(a[0]) + 1.0;
    };
    for (const char* name : kUnsupportedSprigFunctions) {
        f[name_of(name)] = [name](Args&) -> Result<Dyn> {
            return wrong(fmt::format("sprig_{} is not supported on this node", name));
        };
    }
    if (world.entropy) {
        f["sprig_shuffle"] = [&world](Args& a) -> Result<Dyn> {
            NL_TRY_VOID(expect(a, 1));
            std::string text = str(a[0]);
            budget::spend(text.size() / 8);
            for (std::size_t i = text.size(); i > 1; --i) {
                std::swap(text[i - 1], text[world.entropy() % i]);
            }
            return text;
        };
    }
}

}  // namespace nl::expr
