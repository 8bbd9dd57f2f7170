#pragma once
// Decides whether a backup can be restored, for backups, retention and restores alike. No I/O.

#include "backup/restic.h"

#include <set>

namespace nl::backup {

/// How much older than a failed backup the one may be that is restored in its place unasked.
inline constexpr Duration kFallbackAgeMax = hours(48);

enum class Restorability : unsigned char {
    /// It has the files of one instant.
    Consistent,
    /// Files may have changed while they were read, but not those of a PostgreSQL.
    Unproven,
    /// In the remaining cases, PostgreSQL must not start on the files. This one has a dump.sql.
    FromDump,
    /// The `before` command may have written a dump that only the user knows.
    ByHand,
    /// Nothing in it can be trusted, so the backup is reported as failed.
    Failed,
};

Restorability restorability(const ResticSnapshot& backup);

/// Returns true if the backup may not restore, unless a user accepts it with `file_by_file`.
bool has_failed(const ResticSnapshot& backup, bool file_by_file);

/// Returns true if a restore does not let PostgreSQL start on the backup's own files.
inline bool has_unusable_database(const ResticSnapshot& backup) {
    return restorability(backup) >= Restorability::FromDump;
}

/// Returns the newest backup of `series` in `all`, which is sorted by time, whose restorability is
/// no worse than `worst`. Returns null if there is none.
const ResticSnapshot* newest_restorable(
    const std::vector<ResticSnapshot>& all, const std::string& series, Restorability worst
);

/// Returns the IDs of at most three backups of `series` that worse ones must not displace: the
/// newest that is consistent, that restores without a flag, and that has not failed.
std::set<std::string> last_good_backups(
    const std::vector<ResticSnapshot>& all, const std::string& series
);

/// Returns the backup to try in place of `failed`: the same volume's last earlier one that is not
/// known to have failed. Returns null if there is none within kFallbackAgeMax of `newest`.
const ResticSnapshot* fallback_for(
    const std::vector<ResticSnapshot>& all, const ResticSnapshot& failed, WallTime newest
);

}  // namespace nl::backup
