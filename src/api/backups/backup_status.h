#pragma once
// What is known of a volume's backups without asking the store.

#include "api/context.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"

#include <memory>

namespace nl::api {

/// The periodic job of the volume's schedule; null if there is none, or it was stopped.
std::shared_ptr<const model::Job> backup_schedule(
    const Context& context, const server::BackupVolume& volume
);

/// Whether all that use the volume are ending anyway. Errors: Conflict, naming one that is not.
Result<void> check_volume_unused(const Context& context, const server::BackupVolume& volume);
/// The job of an allocation, as those may know it who see the volume.
std::string volume_user_name(const state::AllocView& user, const server::BackupVolume& volume);

/// Errors: Unavailable (this server cannot decrypt its records).
Result<model::VolumeBackupStatus> backup_status(
    const Context& context, const server::BackupVolume& volume
);

}  // namespace nl::api
