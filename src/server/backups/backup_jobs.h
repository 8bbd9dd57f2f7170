#pragma once
// The jobs that carry out backups (model/volume_backup.h): their names, what they consist of, and
// what a launch by the schedule does beyond that of any periodic job. Pure.

#include "base/rng.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"
#include "state/command.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

/// How the ids of all these jobs begin.
inline constexpr std::string_view kBackupJobPrefix = "backup.";

/// A volume's name as part of a job's id or of a path: "db[0]" is "db=5B0=5D".
std::string backup_name_part(std::string_view name);
/// "backup.TYPE.NAME@", which the ids of a volume's jobs begin with.
std::string backup_job_prefix(std::string_view type, std::string_view name);
/// The id of the periodic job of the volume's schedule.
std::string backup_schedule_id(const BackupVolume& volume);

/// Whether a task of the job has the driver of backups.
bool is_backup_job(const model::Job& job);
/// Nothing for any other job.
std::optional<model::BackupOrder> backup_order(const model::Job& job);
/// The volume that the order names; nothing if it is gone.
std::optional<BackupVolume> ordered_volume(
    const state::Snapshot& snapshot, const std::string& ns, const model::BackupOrder& order
);

/// The job for an order, periodic if that has a schedule, and bound to where the volume is now.
model::Job backup_job(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order
);
/// Binds the child of a schedule to where its volume is now. Leaves any other job as it is.
void aim_backup(const state::Snapshot& snapshot, model::Job& child);

/// A backup job that has not ended and has no allocation that could end it.
bool is_unplaced_backup(const state::Snapshot& snapshot, const model::Job& job);

struct BackupLaunch {
    /// To be proposed before the launch.
    std::vector<state::Command> commands;
    /// Nothing is launched: the volume is being moved or restored, or it was deleted and the
    /// commands remove its schedule.
    bool ends{false};
};
/// What precedes the launch of a periodic job; nothing unless it is the schedule of backups.
BackupLaunch prepare_backup_launch(
    const state::Snapshot& snapshot, const model::Job& job, WallTime wall, Rng& rng
);

}  // namespace nl::server
