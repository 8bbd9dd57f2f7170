#pragma once
// Volume backups (docs/guides/backups.md). Each backup, verification, listing and restore is a
// batch job that the servers generate. Its first task fetches instructions from them and reports
// the result. Times are nanoseconds since the Unix epoch, or 0 for never.

#include "base/codec.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// The driver of backup jobs. User jobs may not use it.
inline constexpr std::string_view kBackupDriver = "volume_backup";
/// The hidden nomad-lite subcommand that a backup task runs.
inline constexpr std::string_view kBackupTaskCommand = "volume-backup-task";
/// A server reports a timed-out `before` or `after` command with this prefix and the timeout.
/// Released nodes match the text, so it must not change.
inline constexpr std::string_view kBackupTimeoutPrefix = "it did not end within ";
/// Starts the last line of a check that has ended for a reason other than the backup.
inline constexpr std::string_view kCheckNotRunPrefix = "the check could not run: ";
/// Starts the error of a backup that was stored, but that a restore would refuse.
inline constexpr std::string_view kUnrestorableBackupPrefix = "a restore would refuse this backup";

// Values of BackupOrder::action.
inline constexpr std::string_view kBackUp = "backup";
inline constexpr std::string_view kVerifyBackups = "verify";
inline constexpr std::string_view kListBackups = "list";
inline constexpr std::string_view kRestoreBackup = "restore";
/// Uploads PostgreSQL's write-ahead log (WAL) for as long as the database runs.
inline constexpr std::string_view kArchiveWal = "archive";
/// Restores into a scratch directory, and checks the result.
inline constexpr std::string_view kTestRestore = "test";
/// Reads the next part of a repository, as the leader has each one read in turn.
inline constexpr std::string_view kScrubBackups = "scrub";
/// These list BackupOrder::path of a backup, restore it into the volume, and offer it for download.
inline constexpr std::string_view kListFiles = "files";
inline constexpr std::string_view kRestorePath = "restore-path";
inline constexpr std::string_view kExportPath = "export";
/// The size of the log file into which a backup's files are listed. It holds about two million.
inline constexpr int kListingLogMb = 256;

// Values of BackupPlan::database and BackupPermit::database.
inline constexpr std::string_view kPostgres = "postgres";
inline constexpr std::string_view kRedis = "redis";
inline constexpr std::string_view kNoDatabase = "none";

/// Nodes with this attribute can archive and replay WAL, and test restores.
inline constexpr std::string_view kDatabaseBackupsAttribute = "driver.volume_backup.databases";
/// Nodes with this attribute can make and restore backups in kTarBackupFormat, and verify restores.
inline constexpr std::string_view kStreamedBackupsAttribute = "driver.volume_backup.streams";
/// Nodes with this attribute know the actions from kScrubBackups on.
inline constexpr std::string_view kFileRestoresAttribute = "driver.volume_backup.files";

/// The value of VolumeBackup::format for a snapshot whose only file is a tar archive of the volume.
inline constexpr std::string_view kTarBackupFormat = "tar";

// Values of VolumeBackup::consistency. It is empty for backups that were made without the check.
/// The backup has the files as they were at one instant, as after a power cut.
inline constexpr std::string_view kConsistentBackup = "consistent";
/// Files changed while they were read, so a database in them may be corrupt.
inline constexpr std::string_view kInconsistentBackup = "inconsistent";

inline constexpr Duration kBackupPauseDefault = seconds(10);
inline constexpr Duration kBackupPauseMax = minutes(10);

/// The block `backup` of a volume's specification.
struct BackupPlan {
    /// A cron expression; "" for a single backup.
    std::string schedule{};
    std::string time_zone{};
    /// The number of most recent backups to retain, or 0 for all.
    std::int64_t keep{};
    /// Commands to run before and after the backup, in a task that uses the volume.
    std::vector<std::string> before{};
    std::vector<std::string> after{};
    /// The task in which the commands run. Defaults to one that mounts the volume.
    std::string task{};
    /// The timeout of each command. 0 means one hour.
    Duration timeout{};
    /// How long the volume's writers may be paused. 0 means never; the default is
    /// kBackupPauseDefault.
    std::optional<Duration> max_pause{};
    /// kPostgres selects base backups and WAL archiving. If empty, the job that `deploy` generated
    /// for the volume decides.
    std::string database{};
    /// A cron expression for restore tests; "" for none.
    std::string test_schedule{};
    /// The command that checks a restored copy. If empty, the database's own check is used.
    std::vector<std::string> check{};

    NL_FIELDS(
        BackupPlan,
        (1, schedule),
        (2, time_zone),
        (3, keep),
        (4, before),
        (5, after),
        (6, task),
        (7, timeout),
        (8, max_pause),
        (9, database),
        (10, test_schedule),
        (11, check)
    )
};

/// The parameters of a backup job. Stored in the job's meta, so they must contain no secrets.
struct BackupOrder {
    std::string action{};
    /// The volume type: "host" or "csi".
    std::string type{};
    /// The name of a host volume, or the ID of a CSI volume.
    std::string name{};
    /// The node that has the host volume or that reads the store. Empty for a CSI volume.
    std::string node_id{};
    /// True if the volume is defined in its node's configuration.
    bool is_static{};
    BackupPlan plan{};
    /// True if the plan's submitter may run commands in tasks that are not isolated from their
    /// node.
    bool node_exec{};
    /// The volume whose backups are accessed. It is the same volume unless a restore names another.
    std::string from_type{};
    std::string from_name{};
    /// The ID prefix of the backup to restore. Empty selects the newest.
    std::string backup_id{};
    /// If true, a restore may delete the volume's existing contents.
    bool replace{};
    /// The time to restore to, or 0 for the latest point.
    std::int64_t target_time{};
    /// Restores the files unchanged, even those of a database that was in use.
    bool as_is{};
    /// True if the backup to restore is known to be consistent, so no dump has to be loaded.
    bool is_consistent{};
    /// Restores although the old database still writes, or although the restored one is unusable.
    bool force{};
    /// True if a user requested this backup.
    bool is_manual{};
    /// A clean path in the backup, without a leading slash. Empty is the volume's root.
    std::string path{};
    /// How many bytes a scrub may read, apart from the files that are known to be damaged.
    std::int64_t read_limit{};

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
        (11, replace),
        (12, target_time),
        (13, as_is),
        (14, is_consistent),
        (15, force),
        (16, is_manual),
        (17, path),
        (18, read_limit)
    )
};

/// The instructions and credentials for a backup task. Contains secrets and is sent only to that
/// task.
struct BackupPermit {
    BackupOrder order{};
    /// A job that uses the same backups or volume and must finish first. If set, the other fields
    /// are ignored.
    std::string waits_for{};
    /// The repository location in restic's syntax.
    std::string repository{};
    /// The path of the store, if it is a directory.
    std::string store_path{};
    /// Environment variables that restic needs to access the store.
    StringMap environment{};
    /// Repository keys. The first is used for new repositories.
    std::vector<std::string> keys{};
    /// Candidate paths of the volume, absolute or relative to the client's state directory. The
    /// first that exists is used. Empty if the task mounts the volume itself.
    std::vector<std::string> paths{};
    /// The backup's labels, as in VolumeBackup: the node's name ("csi" for a CSI volume), and the
    /// series that distinguishes volumes with the same name.
    std::string node{};
    std::string series{};
    /// The allocation and task in which the plan's commands run. Empty if the volume is unused.
    std::string command_alloc{};
    std::string command_task{};
    /// The IDs of the allocations on this node that can write to the volume.
    std::vector<std::string> writers{};
    /// The backup from which a series was restored when its volume replaced a lost one. The series
    /// is `series` for a backup, and `order.backup_id` for a restore.
    std::string continues{};
    /// Values of restic's `--option` that the store needs.
    std::vector<std::string> store_options{};
    /// The directory of the WAL archives in the store.
    std::string wal_directory{};
    /// The "endpoint", "bucket", "region", "prefix" and "addressing" of an S3 store.
    StringMap bucket{};
    /// The database in the volume whose backups are accessed; empty if none is declared.
    std::string database{};
    /// True if the volume's WAL is to be archived.
    bool archives{};
    /// The task next to this one that has the database's programs; empty if there is none.
    std::string helper_task{};
    /// The size of the last backup.
    std::int64_t size_bytes{};
    /// True if all servers understand streamed backups, restore plans and empty volumes.
    bool streams{};
    /// The password with which the application logs in to the restored database, if it is known.
    std::string password{};
    /// Why a job that would need a helper task has none.
    std::string no_helper_reason{};
    /// For an archiver, the last backup of the volume that the servers have recorded.
    std::string last_backup_id{};
    /// For an archiver, the name under which a restore asks whether this cluster still runs. Empty
    /// if the servers cannot tell.
    std::string probe_name{};
    /// What the job of a PostgreSQL gives it, for the check of a restored copy: the variables that
    /// name its role and database, its arguments, and its rendered configuration files by their
    /// paths in the helper's directory.
    StringMap check_variables{};
    std::vector<std::string> check_arguments{};
    StringMap check_files{};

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
        (11, command_task),
        (12, writers),
        (13, continues),
        (14, store_options),
        (15, wal_directory),
        (16, bucket),
        (17, database),
        (18, archives),
        (19, helper_task),
        (20, size_bytes),
        (21, streams),
        (22, password),
        (23, no_helper_reason),
        (24, last_backup_id),
        (25, probe_name),
        (26, check_variables),
        (27, check_arguments),
        (28, check_files)
    )
};

struct VolumeBackup {
    /// The short id of restic's snapshot.
    std::string id{};
    std::int64_t time{};
    /// The name of a host volume's node; "csi" for a CSI volume.
    std::string node{};
    /// Distinguishes volumes with the same name on different nodes, in different clusters, or after
    /// recreation.
    std::string series{};
    std::string consistency{};
    /// For a base backup of PostgreSQL, the ID of the WAL archive that continues it.
    std::string archive{};
    /// Empty if the snapshot has the volume's files themselves.
    std::string format{};

    NL_FIELDS(
        VolumeBackup,
        (1, id),
        (2, time),
        (3, node),
        (4, series),
        (5, consistency),
        (6, archive),
        (7, format)
    )
};

/// The progress of WAL archiving.
struct ArchiveProgress {
    /// The ID of the WAL archive; empty until it has begun.
    std::string id{};
    /// The backup from which the database was restored, if the archive continues it.
    std::string base{};
    /// All transactions that were confirmed before this time are in the store.
    std::int64_t time{};

    NL_FIELDS(ArchiveProgress, (1, id), (2, base), (3, time))
};

/// The result of planning a restore to the end of a WAL archive against the store.
struct RestoreCheck {
    std::string archive{};
    /// What the store lacks; empty if the restore is possible.
    std::string problem{};
    /// If there is a problem, the newest point that can still be restored.
    std::int64_t restorable_time{};

    NL_FIELDS(RestoreCheck, (1, archive), (2, problem), (3, restorable_time))
};

/// Transactions that a database committed although it had been restored elsewhere without them.
struct ArchiveFork {
    /// The old database's WAL archive; empty if there are no such transactions.
    std::string archive{};
    std::int64_t commits{};
    std::int64_t last_commit_time{};

    NL_FIELDS(ArchiveFork, (1, archive), (2, commits), (3, last_commit_time))
};

/// The result of a backup task.
struct BackupReport {
    /// The backup task's error message; empty on success.
    std::string error{};
    std::string series{};
    /// The ID of the created backup; empty if none was created. It is set even if a later step
    /// failed.
    std::string backup_id{};
    std::int64_t size_bytes{};
    std::int64_t added_bytes{};
    /// True if the store was listed. `backups` then has its contents, oldest first.
    bool listed{};
    std::vector<VolumeBackup> backups{};
    /// Why the created backup is inconsistent, and the remedy; empty if it is consistent. For a
    /// restore test, why it was skipped. For a restore, why its check could not run.
    std::string warning{};
    /// The backup that was restored.
    VolumeBackup restored{};
    ArchiveProgress archive{};
    std::vector<RestoreCheck> checks{};
    ArchiveFork fork{};
    /// True if no backup was made, because the volume has always been empty.
    bool was_empty{};
    /// For an archiver's `checks`, BackupPermit::last_backup_id from before it read the store.
    std::string checked_backup_id{};

    NL_FIELDS(
        BackupReport,
        (1, error),
        (2, series),
        (3, backup_id),
        (4, size_bytes),
        (5, added_bytes),
        (6, listed),
        (7, backups),
        (8, warning),
        (9, restored),
        (10, archive),
        (11, checks),
        (12, fork),
        (13, was_empty),
        (14, checked_backup_id)
    )
};

/// The response of `GET /v1/volume/backup/NAME`.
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
    /// The bytes that the last backup added to the store, before compression.
    std::int64_t added_bytes{};
    std::int64_t last_verify_time{};
    /// Why the backups are unreliable; empty if no problem is known.
    std::string problem{};
    std::string running_job_id{};
    /// True if an operator has exported the key from the cluster.
    bool key_saved{};
    /// The backups that the last job found in the store.
    std::vector<VolumeBackup> backups{};
    /// Why the last backup is inconsistent, and the remedy; empty if it is not.
    std::string warning{};
    /// The ID of the lost volume that this one has replaced, if any.
    std::string replaces{};
    /// The database whose own method backs up the volume; empty if its files are copied.
    std::string database{};
    /// True if the database's WAL is archived whenever it runs.
    bool archives{};
    /// The newest point to which the volume can be restored.
    std::int64_t restorable_time{};
    /// The time of the last restore test that passed.
    std::int64_t last_test_time{};
    std::string test_schedule{};
    /// Why restores are not being tested; empty if they are.
    std::string test_warning{};
    /// Why the check of the last restore could not run; empty if it ran, or was not needed.
    std::string restore_warning{};
    /// True if a user has accepted inconsistent backups of the volume.
    bool file_by_file{};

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
        (18, backups),
        (19, warning),
        (20, replaces),
        (21, database),
        (22, archives),
        (23, restorable_time),
        (24, last_test_time),
        (25, test_schedule),
        (26, test_warning),
        (27, restore_warning),
        (28, file_by_file)
    )
};

}  // namespace nl::model
