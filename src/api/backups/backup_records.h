#pragma once
// What servers keep of backups, in encrypted variables that only they write: the cluster's keys,
// and for each name of a volume how its last jobs went. The store stays the record of which backups
// there are.

#include "api/context.h"
#include "api/outcome.h"
#include "api/runs/output_store.h"
#include "model/volume_backup.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

struct BackupKeys {
    /// Passwords of restic; the first one is for new repositories.
    std::vector<std::string> keys;
    /// They were handed to somebody.
    bool saved{};
    NL_FIELDS(BackupKeys, (1, keys), (2, saved))
};

/// The last backup of one volume, and the last try.
struct BackupSeries {
    std::int64_t backup_time{};
    std::string backup_id;
    std::int64_t size_bytes{};
    std::int64_t added_bytes{};
    std::int64_t tried_time{};
    /// Of the last try; "" if it went well.
    std::string error;
    NL_FIELDS(
        BackupSeries,
        (1, backup_time),
        (2, backup_id),
        (3, size_bytes),
        (4, added_bytes),
        (5, tried_time),
        (6, error)
    )
};

/// Of one repository: all volumes of a namespace, type and name.
struct BackupRecord {
    Map<BackupSeries> series;
    std::vector<model::VolumeBackup> backups;
    /// The last verification that succeeded.
    std::int64_t verify_time{};
    /// Of the last verification; "" if it went well.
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

/// "NAMESPACE/TYPE/NAME": the repository's place among the others.
std::string backup_repository_name(
    std::string_view ns, std::string_view type, std::string_view name
);

/// Empty where nothing is kept yet. Errors: Unavailable (this server cannot decrypt it).
Result<BackupKeys> backup_keys(const Context& context);
Result<BackupRecord> backup_record(const Context& context, const std::string& repository);

using AfterBackupWrite = std::function<Outcome(const Context&)>;
/// Both store what `change` makes of the newest value, and go on with `then`. If that leaves the
/// cluster without a key, one is made.
Outcome change_backup_keys(
    const Context& context, std::function<void(BackupKeys&)> change, AfterBackupWrite then
);
Outcome change_backup_record(
    const Context& context,
    const std::string& repository,
    std::function<void(BackupRecord&)> change,
    AfterBackupWrite then
);

/// The store, if it can take backups. Errors: InvalidArgument, saying how to set one; Unavailable.
Result<OutputStoreConfig> backup_store(const Context& context);

}  // namespace nl::api
