#pragma once
// The settings and results of cluster backups. Routes only change this record; the leader watches
// it and makes the backups (agent/backups/cluster_backups.h).

#include "api/backups/backup_records.h"
#include "server/backups/backup_volumes.h"

#include <optional>

namespace nl::api {

struct ClusterBackupPlan {
    /// A cron expression; empty if there is no schedule.
    std::string schedule;
    std::string time_zone;
    /// The number of backups that a scheduled run retains; 0 retains all.
    std::int64_t keep{};
    /// The names of volumes that are not backed up.
    std::vector<std::string> exclude;
    NL_FIELDS(ClusterBackupPlan, (1, schedule), (2, time_zone), (3, keep), (4, exclude))
};

struct ClusterBackupRecord {
    /// The recovery key. Unlike the key of volume backups, it is never sent to a node.
    std::string key;
    bool key_saved{};
    /// The pin of the CA when the record was last written by a backup, or created.
    std::string pin;
    ClusterBackupPlan plan;
    /// The schedule's next backup is its first one after this time.
    std::int64_t schedule_time{};
    /// Counters of manual requests. A backup is due while they differ.
    std::int64_t requested{};
    std::int64_t completed{};
    /// The IDs of the most recent backups in the store, oldest first.
    std::vector<std::string> backups;
    /// The contents of the last attempt's backup; empty if it wrote none.
    std::string summary;
    std::vector<std::string> problems;
    /// The time of the last manual request.
    std::int64_t request_time{};
    /// The store_version() for which `backups` was listed; 0 if an earlier release wrote it.
    std::int64_t listed_store{};
    /// The ID of the last backup that has only the state and the keys, and the error of the last
    /// attempt to make one. A store without any backup gets one at once, and a volume's first
    /// backup is followed by one.
    std::string state_backup;
    std::string state_backup_error;
    /// The last_volume_change() that the newest backup's state is known to include.
    std::int64_t volume_change{};
    NL_FIELDS(
        ClusterBackupRecord,
        (1, key),
        (2, key_saved),
        (3, pin),
        (4, plan),
        (5, schedule_time),
        (6, requested),
        (7, completed),
        (8, backups),
        (9, summary),
        (10, problems),
        (11, request_time),
        (12, listed_store),
        (13, state_backup),
        (14, state_backup_error),
        (15, volume_change)
    )
};

/// Returns an ID such as "20270131T030000Z", which sorts by time.
std::string cluster_backup_id(WallTime time);

/// Returns the time at which the store was last configured, or 0 if it never was.
std::int64_t store_version(const state::Snapshot& state);

/// Returns an empty record if there is none. Errors: InvalidArgument without `managed_tls`;
/// Unavailable.
Result<ClusterBackupRecord> cluster_backup_record(const Context& context);
/// Returns what went wrong in the last backup, or else why the store has no backup at all.
std::vector<std::string> cluster_backup_problems(
    const ClusterBackupRecord& record, const Context& context
);
/// Applies `change` to the latest record, and responds with the status.
Outcome change_cluster_backup(
    const Context& context, std::function<void(ClusterBackupRecord&)> change
);
/// Returns the time of the next scheduled backup, which is in the past if one is due.
std::optional<WallTime> next_cluster_backup(
    const ClusterBackupRecord& record, const Context& context
);

/// Returns when a volume that has backups was last created, scheduled, or backed up for the first
/// time. A state from before then does not bring that volume or its job back.
std::int64_t last_volume_change(const Context& context);
/// Returns true if the state in the store's newest cluster backup is that old.
bool has_volume_newer_than_state_backup(const ClusterBackupRecord& record, const Context& context);

/// Registers the job `job_id`, which backs up a volume with the commands of its schedule.
Outcome start_volume_backup(
    const server::BackupVolume& volume,
    const std::string& job_id,
    std::int64_t keep,
    const Context& context
);

}  // namespace nl::api
