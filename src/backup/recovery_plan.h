#pragma once
// Decides which backup and which WAL archives a restore uses, and which WAL is no longer needed.
// No I/O.

#include "backup/restic.h"
#include "backup/wal_store.h"

namespace nl::backup {

struct RecoveryRequest {
    /// These three are as in choose_snapshot(). `id` can also be that of an archive.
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

/// Returns the plan that follows the archive `id` to `time`, or to its end if that is zero.
std::optional<RecoveryPlan> plan_for_archive(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& id,
    WallTime time
);

/// The segments that a plan with archives replays.
class RecoveryPath {
public:
    /// `plan` must outlive this object.
    explicit RecoveryPath(const RecoveryPlan& plan);

    /// Returns the number of the segment in which the plan's backup starts.
    std::int64_t first() const;
    WalSegment segment(std::int64_t number) const;
    /// Returns the archives that should have the segment.
    std::vector<const WalArchive*> archives_with(const WalSegment& segment) const;

private:
    const RecoveryPlan& plan_;
    std::vector<WalTimeline> timelines_;
};

/// The backups of one volume. A name has several if its volume was deleted and created again.
struct BackupHistory {
    std::string series;
    WallTime first;
    WallTime last;
};
/// Returns the histories that ended before that of `series` began, and that it does not continue.
std::vector<BackupHistory> earlier_histories(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
);
std::optional<BackupHistory> history_of(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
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
