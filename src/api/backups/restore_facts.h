#pragma once

#include "api/backups/task_facts.h"
#include "api/context.h"
#include "model/volume_backup.h"
#include "server/backups/backup_volumes.h"

namespace nl::api {

/// Returns the facts for the restore `order` into `volume`. Errors: Unavailable.
Result<RestoreFacts> restore_facts(
    const server::BackupVolume& volume, const model::BackupOrder& order, const Context& context
);

}  // namespace nl::api
