#pragma once
// Sorts a job's data into the volumes that `down -volumes` deletes, and everything that stays.

#include "cli/context.h"

#include <string>
#include <vector>

namespace nl::cli {

struct ProjectData {
    /// The job's own named and anonymous host volumes, as the API has them.
    Value::List deletable{};
    /// Each thing that stays, with the reason or its kind.
    Pairs kept{};
};

/// `job` may be a draft, if the cluster no longer has the job. A volume is deletable only if the
/// job has created it, and no other job refers to it.
Result<ProjectData> read_project_data(Api& api, const std::string& id, Doc job);

/// Returns the IDs of the job's databases from `deploy -with` that are not stopped.
Result<std::vector<std::string>> running_databases(Api& api, const std::string& id, Doc job);

}  // namespace nl::cli
