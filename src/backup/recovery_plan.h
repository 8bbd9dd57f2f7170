#pragma once
// Decides which backup and which WAL archives a restore uses, and which WAL is no longer needed.
// No I/O.

#include "backup/restic.h"
#include "backup/wal_store.h"

namespace nl::backup {

struct RecoveryRequest {
    /// These three are as in choose_snapshot().
    std::string id;
    std::string series;
    std::string continues;
    /// Zero selects the latest point.
    WallTime time;
};

struct RecoveryPlan {
    ResticSnapshot snapshot;
    /// The archive to follow, and then its ancestors back to that of the backup. Empty if the
    /// backup is restored alone.
    std::vector<WalArchive> archives{};
    /// True if the request named this backup, so that recovery stops at its end.
    bool stops_at_backup{};
    /// True if the database has newer WAL, which cannot be used because it follows a gap.
    bool ends_at_gap{};
};

/// `snapshots` is sorted by time. Errors: NotFound, InvalidArgument.
Result<RecoveryPlan> plan_recovery(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const RecoveryRequest& request
);

/// Returns the earliest time to which the archive can restore, or nullopt if it has no backup.
std::optional<WallTime> earliest_recovery_time(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const WalArchive& archive
);

struct ExpiredWal {
    WalArchive archive;
    /// The first segment to retain, or nullopt if the whole archive has expired.
    std::optional<std::int64_t> keep_from;
};
/// Returns the WAL that none of the remaining `snapshots` needs, after older backups of `series`
/// were removed.
std::vector<ExpiredWal> expired_wal(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
);

}  // namespace nl::backup
