#pragma once
// Reports a volume's backup status from the cluster state, without accessing the store.

#include "api/backups/backup_records.h"
#include "api/context.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"

#include <memory>
#include <optional>

namespace nl::api {

/// Returns the volume's periodic backup job, or null if it does not exist or is stopped.
std::shared_ptr<const model::Job> backup_schedule(
    const Context& context, const server::BackupVolume& volume
);

/// Returns the parameters of that job.
std::optional<model::BackupOrder> scheduled_order(
    const Context& context, const server::BackupVolume& volume
);
/// Returns the parameters of a job that does `action` to the volume, without a plan.
model::BackupOrder backup_order_for(std::string_view action, const server::BackupVolume& volume);

/// Returns the database whose own programs back up and check the volume, or "". `plan` overrides
/// the volume's schedule. There is none until all servers and the volume's node support it.
std::string backup_database(
    const Context& context, const server::BackupVolume& volume, const model::BackupPlan& plan = {}
);
/// Returns true if the volume's WAL is to be archived while its database runs.
bool is_archived(const Context& context, const server::BackupVolume& volume);
/// Returns true if the store has a backup that the volume's current WAL archive continues.
bool has_base_backup(const BackupRecord& record, const model::ArchiveProgress& archive);
/// Returns why the database's WAL does not reach the store, or "" if it does.
std::string archiving_problem(const server::BackupVolume& volume, const Context& context);

/// Returns the record's problem with this archive, or null.
const model::RestoreCheck* broken_archive(const BackupRecord& record, const std::string& id);
struct RecoveryProblems {
    /// Why the database's latest point cannot be restored, or "".
    std::string unrestorable;
    /// What an earlier copy of the database has committed after it was replaced, or "".
    std::string fork;
};
RecoveryProblems recovery_problems(const server::BackupVolume& volume, const Context& context);
/// Returns the cron expression of the restore tests of a volume with a schedule, or "".
std::string restore_test_schedule(
    const model::BackupPlan& plan, const BackupSeries& series, const Context& context
);

/// Checks that every allocation that uses the volume is stopping. Errors: Conflict.
Result<void> check_volume_unused(const Context& context, const server::BackupVolume& volume);
/// Returns the allocation's job ID, or a placeholder if it is in another namespace than the volume.
std::string volume_user_name(const state::AllocView& user, const server::BackupVolume& volume);

/// Returns the volume's backup status, without the backups that the store is known to lack. Errors:
/// Unavailable if this server cannot decrypt the records.
Result<model::VolumeBackupStatus> backup_status(
    const Context& context, const server::BackupVolume& volume
);

}  // namespace nl::api
