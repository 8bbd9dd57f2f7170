#pragma once
// Tells apart the databases that one volume has held. After its files were deleted, PostgreSQL's
// official image creates an empty database, whose backups then follow those of the old one. No I/O.

#include "backup/recovery_plan.h"

namespace nl::backup {

/// The backups of one database.
struct DatabaseHistory {
    WallTime first;
    WallTime last;
    /// The ID of the backup or the WAL archive that restores the history's latest point.
    std::string selector;
};

/// If the database of `chosen` has taken the place of others with the same major version since
/// `since`, returns all their histories, ending with its own. Otherwise returns none. `snapshots`
/// is sorted by time, and those whose database is unknown are ignored.
std::vector<DatabaseHistory> competing_histories(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& chosen,
    WallTime since
);

}  // namespace nl::backup
