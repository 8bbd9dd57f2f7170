#pragma once
// Decides whether a restore of PostgreSQL may lack commits that its user has asked for. No I/O.

#include "base/time.h"

#include <optional>

namespace nl::backup {

/// What the WAL in the volume's old files has after the point that the restore reaches.
enum class LaterWal : unsigned char {
    Nothing,
    Commits,
    /// PostgreSQL has recycled or skipped the segments in between, which may have had commits.
    Gap,
};

struct CommitFacts {
    /// The user wants the latest point, or else the point at `target`. Both are unset if the user
    /// has named one backup.
    bool wants_latest{};
    WallTime target{};
    bool is_as_is{};
    bool is_forced{};

    /// The latest time that the restore can reach.
    WallTime end{};
    bool replays_wal{};
    /// True if the backup is of the volume that is being replaced.
    bool is_own{};
    /// True if the WAL of the backup's volume does not reach the store.
    bool is_archiving_failing{};
    /// The time before which that volume's archiver has reported all commits as archived.
    std::optional<WallTime> archived_until{};

    /// True if the old files cannot have confirmed anything that is not archived or spooled.
    bool is_caught_up{};
    /// This is Nothing unless the old files are the restored database's, and have unsaved WAL.
    LaterWal later_wal{LaterWal::Nothing};
};

enum class MissingCommits : unsigned char {
    None,
    /// The restore continues, with a warning.
    Warn,
    /// The restore is refused, because commits may be missing, or because they certainly are.
    RefusePossible,
    RefuseCertain,
};

/// Returns false if the user has not asked for anything after `facts.end`.
bool asks_beyond_end(const CommitFacts& facts);

MissingCommits judge_missing_commits(const CommitFacts& facts);

}  // namespace nl::backup
