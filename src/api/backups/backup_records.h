#pragma once
// Backup metadata, stored in encrypted variables that only servers write: the cluster's keys, and
// the latest job results for each volume name. The backup store remains the authoritative list of
// backups.

#include "api/context.h"
#include "api/outcome.h"
#include "api/runs/output_store.h"
#include "model/volume_backup.h"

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
        (9, continues)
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
    NL_FIELDS(
        BackupRecord,
        (1, series),
        (2, backups),
        (3, verify_time),
        (4, verify_error),
        (5, ended_plan)
    )
};

/// Returns the repository's relative path, "NAMESPACE/TYPE/NAME".
std::string backup_repository_name(
    std::string_view ns, std::string_view type, std::string_view name
);

/// These functions read the cluster's backup keys or a repository's record. They return an empty
/// value if nothing is stored. Errors: Unavailable if this server cannot decrypt it.
Result<BackupKeys> backup_keys(const Context& context);
Result<BackupRecord> backup_record(const Context& context, const std::string& repository);

using AfterBackupWrite = std::function<Outcome(const Context&)>;
/// Both functions apply `change` to the latest value, store the result, and call `then`. A key is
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

/// Returns the store configuration. Errors: InvalidArgument if the store does not support backups;
/// Unavailable.
Result<OutputStoreConfig> backup_store(const Context& context);

}  // namespace nl::api
