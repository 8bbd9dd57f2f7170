#pragma once
// Chooses the version to which `rollback` returns.

#include "base/value.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace nl::release {

struct VersionFacts {
    std::int64_t number{};
    /// True if it was healthy, and is not a stop.
    bool has_worked{};
    /// Versions that differ only in their counts have the same `content`. Those that differ in
    /// their values too still have the same `definition`.
    std::size_t content{};
    std::size_t definition{};
};

struct RollbackPlan {
    /// Nothing if no version qualifies.
    std::optional<std::int64_t> target{};
    /// Set if the job has already returned from `target` to this version.
    std::optional<std::int64_t> returned_to{};
    /// In that case, the healthy release before that version, if there is one.
    std::optional<std::int64_t> further_back{};
};

/// Scaling, stopping and reverting also create versions. They are equal in this form.
Value::Map release_content(const Value::Map& version);

/// Returns true if two versions differ only in their counts, and in the values that they import.
bool have_same_definition(const Value& one, const Value& other);

/// `versions` are jobs in the API's form.
std::vector<VersionFacts> describe_versions(const Value::List& versions);

/// `versions` starts with the current one.
RollbackPlan plan_rollback(const std::vector<VersionFacts>& versions);

}  // namespace nl::release
