#pragma once
// Applies the reports of backup tasks to the records.

#include "api/backups/backup_records.h"

namespace nl::api {

inline constexpr std::size_t kBackupErrorBytesMax = 1024;

/// `started` is when the task was placed.
void record_backup_report(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    WallTime started,
    WallTime now
);
/// Records what a backup has left behind, or that a failed verification or test casts doubt on it.
void record_packs(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    const PackFacts& packs
);
/// Records the damage that a backup or a scrub has found. It
/// follows record_backup_report().
void record_findings(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    RepositoryFindings found,
    WallTime now
);
/// Returns true if the times are on the same day in UTC, for which the limit on scrubs holds.
bool is_same_day(WallTime a, WallTime b);
void record_archive_report(
    ArchiveRecords& records, const model::BackupReport& report, WallTime now
);
/// Records the problems that an archiver has found in the store, unless they are outdated.
void record_audit(BackupRecord& record, const model::BackupReport& report);

}  // namespace nl::api
