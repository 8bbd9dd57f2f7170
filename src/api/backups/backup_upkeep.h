#pragma once
// The backup work that the leader starts by itself: the first schedule of a database from `deploy`,
// WAL archiving, the base backup of a new archive, and scheduled restore tests.

#include "api/context.h"
#include "api/outcome.h"
#include "server/backups/backup_volumes.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::api {

/// Returns the volumes that may need such work.
std::vector<server::BackupVolume> volumes_with_upkeep(const Context& context);

/// Returns the next write for the volume, if one is due. It depends only on the state, so any
/// leader continues where another has stopped. Call it again only after the write has finished.
std::optional<Outcome> next_backup_upkeep(
    const server::BackupVolume& volume, const Context& context
);

}  // namespace nl::api
