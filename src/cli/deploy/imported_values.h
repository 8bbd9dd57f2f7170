#pragma once
// Keeps the job's variable in step with a compose project's env files and secrets. The variable
// records what was last imported, so a local change applies, and a change by `var set` survives.

#include "cli/context.h"
#include "compose/import.h"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace nl::cli {

struct ValueImport {
    /// The variable's items before and after the import.
    StringMap before{};
    StringMap after{};
    /// The items whose value was replaced.
    std::set<std::string> replaced{};
    /// The variable's index after the import.
    std::int64_t index{};
};

struct LocalValues {
    StringMap items{};
    /// All items of the project, also those without a local value. Only their own services get
    /// them.
    std::set<std::string> declared{};
};

/// Returns the values of those `secrets` that the job file's `text` reads. A missing file has none.
Result<StringMap> read_local_values(
    const std::string& directory,
    const std::vector<compose::Secret>& secrets,
    const std::string& text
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

}  // namespace nl::cli
