#pragma once
// Merges a Compose project's env files and secrets into the job's variable. The variable records
// what was last imported, so a local change applies, and a change by `var set` survives.

#include "base/error.h"
#include "base/value.h"
#include "compose/import.h"
#include "release/job_outline.h"

#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct LocalValues {
    StringMap items{};
    /// All items of the project, also those without a local value. Only their own services get
    /// them.
    std::set<std::string> declared{};
    /// The names whose variable is unset or empty, so that a local value is only a default.
    std::set<std::string> defaulted{};
    /// For each item, the variables from which its value was built, with their values.
    Map<std::map<std::string, std::string>> sources{};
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
    /// For a new job: the other items that it gets from `var set`, perhaps of a purged job.
    std::vector<std::string> inherited{};
};

/// `is_new_job` is true if no version of the job is registered. Errors: Conflict if `var set` and
/// the checkout gave an item different new values.
Result<ValuePlan> plan_values(
    const std::string& job, const StringMap& stored, const LocalValues& local, bool is_new_job
);

/// Returns a warning for each name that `var set` has changed, if other items were built from its
/// earlier value and still have that. It names the commands that update them, and no value.
std::vector<std::string> outdated_item_warnings(const std::string& job, const StringMap& stored);

/// Returns the new values of the items that `deploy` has built from one of `changes`. An item that
/// has the old value more than once is left out, because it is not known which part to replace.
StringMap rebuilt_items(const StringMap& stored, const StringMap& changes);

/// Returns the items that `deploy` has not imported. They reach every service with an `env_file`.
std::set<std::string> added_items(const StringMap& stored);

/// Returns the item compose::kImportedItems without `names`, which makes them added items.
std::string import_record_without(const std::string& record, const std::set<std::string>& names);

struct OverrideFacts {
    compose::ServiceSettings service{};
    /// The service's environment in the registered job, and in the job file.
    EnvironmentUse running{};
    EnvironmentUse next{};
};

/// Returns the values from `var set` that the job file would not pass to a service, because the
/// checkout has them empty or not at all, as the item for each name. `declared` is as in
/// LocalValues.
StringMap plan_overrides(
    const OverrideFacts& facts, const StringMap& stored, const std::set<std::string>& declared
);

}  // namespace nl::release
