#pragma once
// Applies the reports of backup tasks to the records.

#include "api/backups/backup_records.h"

namespace nl::api {

inline constexpr std::size_t kBackupErrorBytesMax = 1024;

void record_backup_report(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    WallTime now
);
void record_archive_report(
    ArchiveRecords& records, const model::BackupReport& report, WallTime now
);
/// Records or clears the problem of an archive.
void record_restore_check(BackupRecord& record, model::RestoreCheck check);

}  // namespace nl::api
