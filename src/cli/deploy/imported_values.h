#pragma once
// Reads a compose project's env files and secrets, and stores them as release/values.h plans.

#include "cli/context.h"
#include "compose/import.h"
#include "release/values.h"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace nl::cli {

using release::LocalValues;

struct ValueImport : release::ValuePlan {
    /// The variable's index after the import.
    std::int64_t index{};
};

/// Returns the values of those `secrets` that are among `read_items`. A missing file has none.
Result<StringMap> read_local_values(
    const std::string& directory,
    const std::vector<compose::Secret>& secrets,
    const std::set<std::string>& read_items
);

/// `is_new_job` is true if no version of the job is registered.
Result<ValueImport> import_values(
    const Context& context,
    Api& api,
    const std::string& job,
    const LocalValues& local,
    bool is_new_job
);
/// Marks the tasks that read a replaced item, so that the deployment restarts and checks them.
/// Other tasks keep their marks from `registered`.
void mark_changed_values(Value& job, const ValueImport& values, Doc registered);
/// Gives the previous version its values back after a failed deployment.
void undo_value_import(
    const Context& context, Api& api, const std::string& job, const ValueImport& values
);

/// Warns of the imported values that have changed since `version`, which a rollback leaves.
void warn_of_newer_values(
    const Context& context, Api& api, const std::string& job, std::int64_t version
);

}  // namespace nl::cli
