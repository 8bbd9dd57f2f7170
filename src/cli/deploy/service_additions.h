#pragma once
// Adds to the tasks of a Compose project what depends on the cluster, and so is not in the job
// file. Each function returns sentences for the user.

#include "cli/context.h"
#include "cli/deploy/compose_project.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Adds the values of release::plan_overrides. `stored` has the items of the job's variable.
std::vector<std::string> add_overrides(
    Value& job, const ComposeProject& project, Doc registered, const StringMap& stored
);
/// Adds the GPUs of release::plan_gpus.
Result<std::vector<std::string>> add_free_gpus(
    Api& api, Value& job, const ComposeProject& project, Doc registered
);

/// Takes both from the registered job, for a checkout that cannot convert the project.
void keep_service_additions(Value& job, Doc registered);

/// Returns true if a task of the registered `job` has its GPU only because of `runtime: nvidia`,
/// and the job file reserves none for it.
Result<bool> has_added_gpu(Api& api, Doc job, Doc task);

}  // namespace nl::cli
