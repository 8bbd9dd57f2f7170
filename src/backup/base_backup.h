#pragma once
// Streams a base backup of a running PostgreSQL into the store. It takes no space on the node.

#include "backup/backup_session.h"
#include "backup/postgres_directory.h"

namespace nl::backup {

/// Stores one tar archive with pg_basebackup's files, the WAL that makes them consistent, and the
/// other files of the volume at `volume`. It completes `labels`. Blocks.
Result<Restic::BackupResult> stream_base_backup(
    BackupSession& session,
    Restic& restic,
    const std::string& volume,
    const PostgresDirectory& data,
    ResticSnapshot labels
);

}  // namespace nl::backup
