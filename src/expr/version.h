#pragma once
// Versions and version constraints as the operators `version` and `semver` of job files compare
// them, with the results of hashicorp/go-version. A version is any count of numbers, an optional
// pre-release and optional build metadata (ignored when comparing): "22.04", "v1.2.3-rc.1+ent".
//
// Both operators read a node's version leniently. They differ in the constraint:
// - Lenient (`version`): a bound without a pre-release admits none, except with = and !=; `~>`
// works.
// - Strict (`semver`): pre-releases are ordered as Semantic Versioning has it; there is no `~>`,
// and
//   a hyphen must stand before a pre-release.
// Source: go-version's documentation and tests.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::expr {

enum class VersionSyntax { Lenient, Strict };

struct Version {
    /// Three at least: "1.2" is 1.2.0.
    std::vector<std::uint64_t> parts;
    std::string prerelease;
    /// How many numbers were written; "1.2" has 2 (the pessimistic operator looks at it).
    std::size_t written{0};
};

/// nullopt if the text is no version in that syntax.
std::optional<Version> parse_version(std::string_view text, VersionSyntax syntax);

/// Below, at or above 0 as `a` comes before, with or after `b`.
int compare(const Version& a, const Version& b);

/// A conjunction such as ">= 1.2, < 2".
class VersionConstraint {
public:
    /// nullopt if the text is no constraint: operators are = != > < >= <= and, in lenient syntax
    /// only, ~>.
    static std::optional<VersionConstraint> parse(std::string_view text, VersionSyntax syntax);

    bool allows(const Version& version) const;

private:
    enum class Operator { Equal, NotEqual, Greater, Less, GreaterEqual, LessEqual, Pessimistic };
    struct Part {
        Operator op;
        Version bound;
    };

    bool allows(const Part& part, const Version& version) const;

    VersionSyntax syntax_{VersionSyntax::Lenient};
    std::vector<Part> parts_;
};

}  // namespace nl::expr
