#pragma once
// Backups of volumes (docs/backups.md). Each backup, verification, listing and restore is a batch
// job that servers write; its one task asks them what to do and tells them how it went. Times are
// nanoseconds since the Unix epoch, 0 for never. Plain values, no behaviour.

#include "base/codec.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// The driver of those jobs. No user's job may name it.
inline constexpr std::string_view kBackupDriver = "volume_backup";
/// The hidden command of this program that is their task.
inline constexpr std::string_view kBackupTaskCommand = "volume-backup-task";

// BackupOrder::action.
inline constexpr std::string_view kBackUp = "backup";
inline constexpr std::string_view kVerifyBackups = "verify";
inline constexpr std::string_view kListBackups = "list";
inline constexpr std::string_view kRestoreBackup = "restore";

/// The block `backup` of a volume's specification.
struct BackupPlan {
    /// A cron expression; "" for a single backup.
    std::string schedule{};
    std::string time_zone{};
    /// The newest so many stay; 0: all.
    std::int64_t keep{};
    /// Programs with their arguments, run in a task that uses the volume.
    std::vector<std::string> before{};
    std::vector<std::string> after{};
    /// That task; "": one that mounts the volume.
    std::string task{};
    /// Of each of the two programs; 0: an hour.
    Duration timeout{};

    NL_FIELDS(
        BackupPlan,
        (1, schedule),
        (2, time_zone),
        (3, keep),
        (4, before),
        (5, after),
        (6, task),
        (7, timeout)
    )
};

/// What a job is to do. It stands in the job's meta, so it holds no secret.
struct BackupOrder {
    std::string action{};
    /// "host" or "csi".
    std::string type{};
    /// The name of a host volume, the id of a CSI volume.
    std::string name{};
    /// Where the host volume is, or who reads the store; "" for a CSI volume.
    std::string node_id{};
    /// The volume stands in its node's configuration.
    bool is_static{};
    BackupPlan plan{};
    /// Whoever gave the plan may run programs in tasks that are not isolated from their node.
    bool node_exec{};
    /// Whose backups are written or read: the volume's own, unless a restore names another.
    std::string from_type{};
    std::string from_name{};
    /// The beginning of the id of the backup to restore; "": the newest.
    std::string backup_id{};
    /// A restore may remove what the volume holds.
    bool replace{};

    NL_FIELDS(
        BackupOrder,
        (1, action),
        (2, type),
        (3, name),
        (4, node_id),
        (5, is_static),
        (6, plan),
        (7, node_exec),
        (8, from_type),
        (9, from_name),
        (10, backup_id),
        (11, replace)
    )
};

/// What the task needs for its order. Secret: it goes to that task alone.
struct BackupPermit {
    BackupOrder order{};
    /// A job that has the same backups or volume and must end first. Nothing else counts then.
    std::string waits_for{};
    /// As restic names it.
    std::string repository{};
    /// Of a store that is a folder.
    std::string store_path{};
    /// Variables with which restic reaches the store.
    StringMap environment{};
    /// The first one is for new repositories.
    std::vector<std::string> keys{};
    /// Where the volume is on the node: the first of these that exists, each absolute or below the
    /// client's state folder. None if the task mounts it itself.
    std::vector<std::string> paths{};
    /// As in VolumeBackup.
    std::string node{};
    std::string series{};
    /// Where the plan's programs run; "" if nothing uses the volume.
    std::string command_alloc{};
    std::string command_task{};

    NL_FIELDS(
        BackupPermit,
        (1, order),
        (2, waits_for),
        (3, repository),
        (4, store_path),
        (5, environment),
        (6, keys),
        (7, paths),
        (8, node),
        (9, series),
        (10, command_alloc),
        (11, command_task)
    )
};

struct VolumeBackup {
    /// The short id of restic's snapshot.
    std::string id{};
    std::int64_t time{};
    /// The name of a host volume's node; "csi" for a CSI volume.
    std::string node{};
    /// Tells apart volumes of one name: on several nodes, in several clusters, or made anew.
    std::string series{};

    NL_FIELDS(VolumeBackup, (1, id), (2, time), (3, node), (4, series))
};

/// How a task has ended.
struct BackupReport {
    /// "" if all went well.
    std::string error{};
    std::string series{};
    /// Of a backup that was made, even if something failed afterwards.
    std::string backup_id{};
    std::int64_t size_bytes{};
    std::int64_t added_bytes{};
    /// The store was read, and holds `backups`, oldest first.
    bool listed{};
    std::vector<VolumeBackup> backups{};

    NL_FIELDS(
        BackupReport,
        (1, error),
        (2, series),
        (3, backup_id),
        (4, size_bytes),
        (5, added_bytes),
        (6, listed),
        (7, backups)
    )
};

/// The answer of `GET /v1/volume/backup/NAME`.
struct VolumeBackupStatus {
    std::string namespace_{};
    std::string type{};
    std::string name{};
    std::string node_id{};
    std::string schedule{};
    std::string time_zone{};
    std::int64_t keep{};
    /// The periodic job of the schedule.
    std::string job_id{};
    std::int64_t next_backup_time{};
    std::int64_t last_backup_time{};
    std::string last_backup_id{};
    std::int64_t size_bytes{};
    /// What the last backup added to the store, before compression.
    std::int64_t added_bytes{};
    std::int64_t last_verify_time{};
    /// Why the backups cannot be relied on; "" if nothing is known against them.
    std::string problem{};
    std::string running_job_id{};
    /// Somebody has fetched the key from the cluster.
    bool key_saved{};
    /// As the last job found them in the store.
    std::vector<VolumeBackup> backups{};

    NL_FIELDS(
        VolumeBackupStatus,
        (1, namespace_),
        (2, type),
        (3, name),
        (4, node_id),
        (5, schedule),
        (6, time_zone),
        (7, keep),
        (8, job_id),
        (9, next_backup_time),
        (10, last_backup_time),
        (11, last_backup_id),
        (12, size_bytes),
        (13, added_bytes),
        (14, last_verify_time),
        (15, problem),
        (16, running_job_id),
        (17, key_saved),
        (18, backups)
    )
};

}  // namespace nl::model
