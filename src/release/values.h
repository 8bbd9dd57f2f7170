#pragma once
// Merges a Compose project's env files and secrets into the job's variable. The variable records
// what was last imported, so a local change applies, and a change by `var set` survives.

#include "base/error.h"
#include "base/value.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct LocalValues {
    StringMap items{};
    /// All items of the project, also those without a local value. Only their own services get
    /// them.
    std::set<std::string> declared{};
};

struct ValuePlan {
    /// The variable's items before and after the import.
    StringMap before{};
    StringMap after{};
    /// The items that get their local value, and those of them that had another one.
    std::vector<std::string> stored{};
    std::set<std::string> replaced{};
    /// The items that keep a stored value of unknown origin.
    std::vector<std::string> kept{};
};

/// `is_new_job` is true if no version of the job is registered. Errors: Conflict if `var set` and
/// the checkout gave an item different new values.
Result<ValuePlan> plan_values(
    const std::string& job, const StringMap& stored, const LocalValues& local, bool is_new_job
);

}  // namespace nl::release
