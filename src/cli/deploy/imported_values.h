#pragma once
// Reads a compose project's env files and secrets, and stores them as release/values.h plans.

#include "cli/context.h"
#include "cli/job/job_revert.h"
#include "compose/import.h"
#include "release/values.h"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace nl::cli {

using release::LocalValues;

struct ValueImport : release::ValuePlan {
    /// An index that no earlier import of the job has had.
    std::int64_t index{};
    /// True if the new values are not in the variable yet, so that only the new version gets them.
    bool is_staged{};
};

/// Returns the values of those `secrets` that are among `read_items`. A missing file has none.
Result<StringMap> read_local_values(
    const std::string& directory,
    const std::vector<compose::Secret>& secrets,
    const std::set<std::string>& read_items
);

/// Stores the values, or stages them if the servers keep each version's. `registered` may be null.
/// The version must then be registered with ValuePlan::after.
Result<ValueImport> import_values(
    const Context& context,
    Api& api,
    const std::string& job,
    const LocalValues& local,
    Doc registered
);
/// Marks the tasks that read a replaced item, so that the deployment restarts and checks them.
/// Other tasks keep their marks from `registered`.
void mark_changed_values(Value& job, const ValueImport& values, Doc registered);
/// Gives the previous version its values back after a failed deployment, unless it still has them.
void undo_value_import(
    const Context& context, Api& api, const std::string& job, const ValueImport& values
);

bool has_value_set(Doc version);
/// Writes the current version's values to the job's variable, which outlives the job. Call it only
/// while no version without a value set runs. A failure is harmless while the job exists.
void settle_values(Api& api, const std::string& job);

/// Call it before a revert to `version`. It names the values that the revert
/// will change, and returns the advice to print last; empty if no value differs. `history` is the
/// list of the job's versions, or null.
Result<std::string> announce_value_changes(
    const Context& context, Api& api, Doc history, std::int64_t version, RevertedValues values
);

/// Returns true unless it is known that a revert to `version` leaves every value as it is.
Result<bool> may_change_values(Api& api, Doc version, RevertedValues values);

}  // namespace nl::cli
