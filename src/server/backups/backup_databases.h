#pragma once
// Determines which database a volume holds, and which task has that database's programs. Pure.
// Returned pointers are valid as long as the snapshot.

#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"

#include <memory>
#include <optional>
#include <string>

namespace nl::server {

/// Returns model::kPostgres or model::kRedis if `deploy -with` created the host volume of this
/// name, and "" otherwise.
std::string deployed_database(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& volume_name
);
/// Returns the job of such a volume and the application's job, either of which can be null.
struct DeployedJobs {
    std::shared_ptr<const model::Job> database;
    std::shared_ptr<const model::Job> application;
};
DeployedJobs deployed_jobs(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& volume_name
);
/// Returns true if `deploy` created the volume for the database of a preview.
bool is_preview_database(const state::Snapshot& snapshot, const BackupVolume& volume);
/// Returns the database that `plan` declares, or else the one from `deploy`; "" for none.
std::string declared_database(
    const state::Snapshot& snapshot, const BackupVolume& volume, const model::BackupPlan& plan
);

/// Returns true if the node's agent can archive and replay WAL, and test restores.
bool has_database_backups(const state::Snapshot& snapshot, const std::string& node_id);

struct TaskInJob {
    const model::Job& job;
    const model::TaskGroup& group;
    const model::Task& task;
};
/// Returns the task whose image and user can check a copy of the volume: the one called `named`, or
/// else one that mounts it. A running job is preferred to a stopped one.
std::optional<TaskInJob> task_of_volume(
    const state::Snapshot& snapshot, const BackupVolume& volume, const std::string& named
);

}  // namespace nl::server
