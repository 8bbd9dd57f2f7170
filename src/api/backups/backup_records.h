#pragma once
// Backup metadata, stored in encrypted variables that only servers write: the cluster's keys, and
// the latest job results for each volume name. The backup store remains the authoritative list of
// backups.

#include "api/backups/task_facts.h"
#include "api/context.h"
#include "api/outcome.h"
#include "api/runs/output_store.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

struct BackupKeys {
    /// Passwords for restic. New repositories use the first one.
    std::vector<std::string> keys;
    /// True if a user has a copy of the keys.
    bool saved{};
    NL_FIELDS(BackupKeys, (1, keys), (2, saved))
};

/// The last successful backup of one volume, and the last attempt.
struct BackupSeries {
    std::int64_t backup_time{};
    std::string backup_id;
    std::int64_t size_bytes{};
    std::int64_t added_bytes{};
    std::int64_t tried_time{};
    /// The error of the last attempt; empty if it succeeded.
    std::string error;
    /// Why the last successful backup is inconsistent; empty if it is not.
    std::string warning;
    /// For a volume that has replaced a lost one: that volume's ID, and the backup that was
    /// restored.
    std::string replaces;
    std::string continues;
    /// The last restore test that passed, and the time and the error of the last one that ran.
    std::int64_t test_time{};
    std::int64_t test_tried_time{};
    std::string test_error;
    /// True if a user has removed the schedule, so that the leader does not set the default again.
    bool is_unscheduled{};
    /// True if a user has turned restore tests off.
    bool is_untested{};
    /// Why the last restore test was skipped; empty if it ran.
    std::string test_warning;
    /// True if the last backup found the volume as empty as it has always been.
    bool was_empty{};
    /// As in model::VolumeBackupStatus.
    std::string restore_warning;
    /// As in ReportFacts, for the last successful backup.
    bool has_dump{};
    /// When the store got its first backup of the volume; 0 if an earlier release made it.
    std::int64_t first_backup_time{};
    /// True if a user has accepted inconsistent backups.
    bool file_by_file{};
    /// As in RepositoryFindings, until a backup has been made that does not depend on that data.
    std::string damage;
    // Stored records may have a field 20.
    NL_FIELDS(
        BackupSeries,
        (1, backup_time),
        (2, backup_id),
        (3, size_bytes),
        (4, added_bytes),
        (5, tried_time),
        (6, error),
        (7, warning),
        (8, replaces),
        (9, continues),
        (10, test_time),
        (11, test_tried_time),
        (12, test_error),
        (13, is_unscheduled),
        (14, is_untested),
        (15, test_warning),
        (16, was_empty),
        (17, restore_warning),
        (18, has_dump),
        (19, first_backup_time),
        (21, file_by_file),
        (22, damage)
    )
};

/// Returns true if every backup has found the volume empty.
bool was_always_empty(const BackupSeries& series);

/// The progress of a repository's verification (backup_scrubs.h).
struct ScrubRecord {
    RepositoryFindings findings{};
    /// Why the last scrub could not finish; empty if it did.
    std::string error{};
    /// When the last scrub was started, and when the last report arrived.
    std::int64_t start_time{};
    std::int64_t end_time{};
    /// When the latest round began, and when one last had read all files.
    std::int64_t round_start_time{};
    std::int64_t round_end_time{};
    /// Since when there has been an error or damage, and when a failed test last asked for a round.
    std::int64_t problem_time{};
    std::int64_t request_time{};
    /// The bytes that were read on the day of `end_time`.
    std::int64_t day_bytes{};
    NL_FIELDS(
        ScrubRecord,
        (1, findings),
        (2, error),
        (3, start_time),
        (4, end_time),
        (5, round_start_time),
        (6, round_end_time),
        (7, problem_time),
        (8, request_time),
        (9, day_bytes)
    )
};

/// Metadata of one repository, which all volumes with the same namespace, type and name share.
struct BackupRecord {
    Map<BackupSeries> series;
    std::vector<model::VolumeBackup> backups;
    /// Time of the last successful verification.
    std::int64_t verify_time{};
    /// The error of the last verification; empty if it succeeded.
    std::string verify_error;
    /// The schedule of a deleted volume, until the next backup under this name.
    model::BackupPlan ended_plan;
    /// The WAL archives whose end cannot be restored, until each gets a new base backup.
    std::vector<model::RestoreCheck> broken;
    /// The last archive that was restored by its ID, which settles a report of its fork.
    std::string copied_archive;
    PackFacts packs{};
    /// The IDs of the recorded backups that the leader did not find when it last listed the store.
    std::vector<std::string> missing{};
    ScrubRecord scrub{};
    /// The agent::disk_identity() of the directory that the leader last listed.
    std::string listed_disk{};
    /// The part of `missing` that this disk already lacked when it was rotated in.
    std::vector<std::string> on_other_disks{};
    NL_FIELDS(
        BackupRecord,
        (1, series),
        (2, backups),
        (3, verify_time),
        (4, verify_error),
        (5, ended_plan),
        (6, broken),
        (7, copied_archive),
        (8, packs),
        (9, missing),
        (10, scrub),
        (11, listed_disk),
        (12, on_other_disks)
    )
};

bool is_missing(const BackupRecord& record, const std::string& backup_id);

/// Returns the ID of the volume's last successful backup, or "".
std::string last_backup_id(const BackupRecord& record, const std::string& series);

/// The last report of a volume's WAL archiver.
struct ArchiveRecord {
    model::ArchiveProgress progress;
    std::string error;
    /// When the servers first heard of this archive, and when they last did.
    std::int64_t start_time{};
    std::int64_t report_time{};
    /// The last time at which nothing was waiting to be archived, also during a recovery.
    std::int64_t current_time{};
    model::ArchiveFork fork;
    NL_FIELDS(
        ArchiveRecord,
        (1, progress),
        (2, error),
        (3, start_time),
        (4, report_time),
        (5, current_time),
        (6, fork)
    )
};

/// These records change every few seconds, so they are kept apart from the larger BackupRecord.
struct ArchiveRecords {
    Map<ArchiveRecord> series;
    NL_FIELDS(ArchiveRecords, (1, series))
};

/// Returns the repository's relative path, "NAMESPACE/TYPE/NAME".
std::string backup_repository_name(
    std::string_view ns, std::string_view type, std::string_view name
);

/// These functions read the cluster's backup keys or a repository's record. They return an empty
/// value if nothing is stored. Errors: Unavailable if this server cannot decrypt it.
Result<BackupKeys> backup_keys(const Context& context);
Result<BackupRecord> backup_record(const Context& context, const std::string& repository);
Result<ArchiveRecords> archive_records(const Context& context, const std::string& repository);

/// Returns the names of the repositories that have a record.
std::vector<std::string> recorded_repositories(const Context& context);
/// Returns an index that rises when a job reports a result, or a setting of backups changes.
Index backup_records_index(const state::Snapshot& state);

struct RecordedRepository {
    std::string name;
    BackupRecord record;
    /// The existing volumes that have been backed up into it, or for which that was attempted.
    std::vector<server::BackupVolume> volumes;
};
/// Returns the repositories that have such volumes, and whose records this server can decrypt.
std::vector<RecordedRepository> repositories_in_use(const Context& context);

using AfterBackupWrite = std::function<Outcome(const Context&)>;
/// These functions apply `change` to the latest value, store the result, and call `then`. A key is
/// generated if the cluster would otherwise have none.
Outcome change_backup_keys(
    const Context& context, std::function<void(BackupKeys&)> change, AfterBackupWrite then
);
Outcome change_backup_record(
    const Context& context,
    const std::string& repository,
    std::function<void(BackupRecord&)> change,
    AfterBackupWrite then
);
Outcome change_archive_records(
    const Context& context,
    const std::string& repository,
    std::function<void(ArchiveRecords&)> change,
    AfterBackupWrite then
);

/// Returns the items of a variable; none if it does not exist or this server cannot decrypt it.
StringMap variable_items(const Context& context, std::string_view ns, std::string_view path);

/// Returns the store configuration. Errors: InvalidArgument if the store does not support backups;
/// Unavailable.
Result<OutputStoreConfig> backup_store(const Context& context);

}  // namespace nl::api
