#include "expr/version.h"

#include "base/check.h"
#include "base/strings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace nl::expr {
namespace {

constexpr std::size_t kMaxVersionLength = 256;
constexpr std::size_t kPartsMin = 3;

/// White space as Go's regular expressions have it.
std::string_view trim(std::string_view text) {
    return strings::trim(text, " \t\n\f\r");
}

bool is_digit(char c) {
    return c >= '0' && c <= '9';
}

/// Letters, digits, `-` and `~`, in parts separated by dots.
bool is_identifier(std::string_view text) {
    char last = '.';
    for (const char c : text) {
        const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !is_digit(c) && c != '-' && c != '~' && (c != '.' || last == '.')) {
            return false;
        }
        last = c;
    }
    return last != '.';
}

/// As Go's ParseInt of 64 bits for text without a sign.
std::optional<std::uint64_t> parse_number(std::string_view text) {
    std::int64_t n = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), n);
    if (text.empty() || error != std::errc{} || end != text.data() + text.size() || n < 0) {
        return std::nullopt;
    }
    return static_cast<std::uint64_t>(n);
}

std::string_view take_until(std::string_view& rest, char separator) {
    const auto at = rest.find(separator);
    const auto head = rest.substr(0, at);
    rest = at == std::string_view::npos ? std::string_view{} : rest.substr(at + 1);
    return head;
}

/// The order of two parts of pre-releases; "" stands for one that is not there. Numbers come before
/// words, also where a part is missing: go-version puts "beta.x" before "beta" and "beta.1" after.
int compare_part(std::string_view a, std::string_view b) {
    if (a == b) {
        return 0;
    }
    const auto x = parse_number(a);
    const auto y = parse_number(b);
    if (a.empty()) {
        return y ? -1 : 1;
    }
    if (b.empty()) {
        return x ? 1 : -1;
    }
    if (x.has_value() != y.has_value()) {
        return x ? -1 : 1;
    }
    return (x ? *x > *y : a > b) ? 1 : -1;
}

int compare_prerelease(std::string_view a, std::string_view b) {
    if (a.empty() || b.empty()) {
        // No pre-release comes after any pre-release.
        return static_cast<int>(a.empty()) - static_cast<int>(b.empty());
    }
    while (!a.empty() || !b.empty()) {
        const int order = compare_part(take_until(a, '.'), take_until(b, '.'));
        if (order != 0) {
            return order;
        }
    }
    return 0;
}

/// Whether the pre-releases of the two let an order between them count.
bool may_compare(const Version& version, const Version& bound) {
    return version.prerelease.empty() ||
           (!bound.prerelease.empty() && version.parts == bound.parts);
}

/// All written numbers but the last must agree: "~> 1.2" is >= 1.2 and < 2.
bool is_near(const Version& version, const Version& bound) {
    if (version.prerelease.empty() != bound.prerelease.empty() || compare(version, bound) < 0 ||
        bound.parts.size() > version.parts.size()) {
        return false;
    }
    const auto fixed = static_cast<std::ptrdiff_t>(bound.written - 1);
    return std::equal(bound.parts.begin(), bound.parts.begin() + fixed, version.parts.begin()) &&
           version.parts[bound.parts.size() - 1] >= bound.parts.back();
}

}  // namespace

std::optional<Version> parse_version(std::string_view text, VersionSyntax syntax) {
    if (text.size() > kMaxVersionLength) {
        return std::nullopt;
    }
    if (text.starts_with('v')) {
        text.remove_prefix(1);
    }
    if (const auto plus = text.find('+'); plus != std::string_view::npos) {
        if (!is_identifier(text.substr(plus + 1))) {
            return std::nullopt;
        }
        text = text.substr(0, plus);
    }
    Version version;
    const auto word = text.find_first_not_of("0123456789.");
    if (word != std::string_view::npos) {
        // "1.2beta3" means "1.2-beta3" where that is allowed.
        std::string_view prerelease = text.substr(word);
        const bool hyphen = prerelease.front() == '-';
        if (!hyphen && syntax == VersionSyntax::Strict) {
            return std::nullopt;
        }
        // A hyphen alone is a pre-release of that name.
        if (hyphen && prerelease.size() > 1 && prerelease[1] != '.') {
            prerelease.remove_prefix(1);
        } else if (hyphen && syntax == VersionSyntax::Strict) {
            return std::nullopt;
        }
        if (!is_identifier(prerelease)) {
            return std::nullopt;
        }
        version.prerelease = prerelease;
        text = text.substr(0, word);
    }
    bool more = true;
    while (more) {
        more = text.find('.') != std::string_view::npos;
        const auto part = parse_number(take_until(text, '.'));
        if (!part) {
            return std::nullopt;
        }
        version.parts.push_back(*part);
    }
    version.written = version.parts.size();
    version.parts.resize(std::max(version.written, kPartsMin), 0);
    return version;
}

int compare(const Version& a, const Version& b) {
    const std::size_t n = std::max(a.parts.size(), b.parts.size());
    for (std::size_t i = 0; i < n; ++i) {
        const std::uint64_t x = i < a.parts.size() ? a.parts[i] : 0;
        const std::uint64_t y = i < b.parts.size() ? b.parts[i] : 0;
        if (x != y) {
            return x < y ? -1 : 1;
        }
    }
    // go-version looks at pre-releases only where both have equally many numbers.
    return a.parts.size() == b.parts.size() ? compare_prerelease(a.prerelease, b.prerelease) : 0;
}

std::optional<VersionConstraint> VersionConstraint::parse(
    std::string_view text, VersionSyntax syntax
) {
    static constexpr std::array<std::pair<std::string_view, Operator>, 7> kOperators{{
        {"~>", Operator::Pessimistic},
        {">=", Operator::GreaterEqual},
        {"<=", Operator::LessEqual},
        {"!=", Operator::NotEqual},
        {"=", Operator::Equal},
        {">", Operator::Greater},
        {"<", Operator::Less},
    }};
    VersionConstraint constraint;
    constraint.syntax_ = syntax;
    bool more = true;
    while (more) {
        more = text.find(',') != std::string_view::npos;
        std::string_view piece = trim(take_until(text, ','));
        Part part{Operator::Equal, {}};
        for (const auto& [spelling, op] : kOperators) {
            if (piece.starts_with(spelling)) {
                piece = trim(piece.substr(spelling.size()));
                part.op = op;
                break;
            }
        }
        if (part.op == Operator::Pessimistic && syntax == VersionSyntax::Strict) {
            return std::nullopt;
        }
        auto bound = parse_version(piece, syntax);
        if (!bound) {
            return std::nullopt;
        }
        part.bound = std::move(*bound);
        constraint.parts_.push_back(std::move(part));
    }
    NL_ASSERT(!constraint.parts_.empty());
    return constraint;
}

bool VersionConstraint::allows(const Part& part, const Version& version) const {
    const int order = compare(version, part.bound);
    if (part.op == Operator::Equal || part.op == Operator::NotEqual) {
        return (order == 0) == (part.op == Operator::Equal);
    }
    if (syntax_ == VersionSyntax::Lenient && !may_compare(version, part.bound)) {
        return false;
    }
    switch (part.op) {
        case Operator::Greater:
            return order > 0;
        case Operator::Less:
            return order < 0;
        case Operator::GreaterEqual:
            return order >= 0;
        case Operator::LessEqual:
            return order <= 0;
        case Operator::Pessimistic:
            return is_near(version, part.bound);
        case Operator::Equal:
        case Operator::NotEqual:
            break;
    }
    NL_UNREACHABLE();
}

bool VersionConstraint::allows(const Version& version) const {
    return std::ranges::all_of(parts_, [&](const Part& part) { return allows(part, version); });
}

}  // namespace nl::expr
