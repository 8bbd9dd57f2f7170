#pragma once
// The helper of a backup job: an idle task with the image of the volume's job, in which the
// database's programs run. Pure.

#include "model/volume_backup.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server {

struct BackupHelper {
    /// The task in the API's format; null if the job has no helper.
    Value task{};
    /// Why it has none, although it could use one.
    std::string missing_reason{};
};

/// Returns why the job's helper failed to start, which has kept the job from doing anything, or "".
/// The next restore of that volume goes without a helper.
std::string helper_start_failure(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& job_id
);

BackupHelper backup_helper(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
);

}  // namespace nl::server
