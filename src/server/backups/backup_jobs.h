#pragma once
// Builds and names the jobs that run volume backups (model/volume_backup.h), and prepares their
// scheduled launches. Pure.

#include "base/rng.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"
#include "state/command.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

/// The ID prefix of all backup jobs.
inline constexpr std::string_view kBackupJobPrefix = "backup.";
/// The task that gives a backup job the programs of the volume's job.
inline constexpr std::string_view kBackupHelperTask = "database";
/// The key in the group's meta that says why a job has no helper.
inline constexpr const char* kNoHelperMeta = "no_helper";
inline constexpr std::int64_t kBackupTaskMegabytes = 10;

/// Escapes a volume name for use in a job ID or path: "db[0]" becomes "db=5B0=5D".
std::string backup_name_part(std::string_view name);
/// Returns "backup.TYPE.NAME@", the ID prefix of a volume's backup jobs.
std::string backup_job_prefix(std::string_view type, std::string_view name);
/// Returns the ID of the periodic job that runs the volume's scheduled backups.
std::string backup_schedule_id(const BackupVolume& volume);

/// Returns true if a task of the job uses the backup driver.
bool is_backup_job(const model::Job& job);
/// Returns the parameters of a backup job, or nullopt for any other job.
std::optional<model::BackupOrder> backup_order(const model::Job& job);
/// Returns the volume that `order` refers to, or nullopt if it no longer exists.
std::optional<BackupVolume> backup_target_volume(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
);

/// Builds the job for `order`, constrained to the volume's current location. The job is periodic if
/// `order` has a schedule.
model::Job backup_job(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order
);
/// Constrains a scheduled backup's child job to the volume's current location. Ignores other jobs.
void constrain_backup_to_volume(const state::Snapshot& snapshot, model::Job& child);

/// Returns true for an unfinished backup job that has no allocation to finish it.
bool is_unplaced_backup(const state::Snapshot& snapshot, const model::Job& job);

struct BackupLaunch {
    /// Commands to propose before the launch.
    std::vector<state::Command> commands;
    /// True if the launch is skipped: the volume is being moved or restored, or it was deleted and
    /// the commands remove its schedule.
    bool ends{false};
};
/// Prepares the launch of a periodic job. The result is empty unless the job is a backup schedule.
BackupLaunch prepare_backup_launch(
    const state::Snapshot& snapshot, const model::Job& job, WallTime wall, Rng& rng
);

}  // namespace nl::server
