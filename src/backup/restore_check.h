#pragma once
// Plans restores against the store, to find out what can be restored before anyone needs it. All
// calls block.

#include "backup/recovery_plan.h"

#include <set>

namespace nl::backup {

class RestoreChecker {
public:
    /// The arguments must outlive this object.
    RestoreChecker(
        WalStore& store,
        const std::vector<ResticSnapshot>& snapshots,
        const std::vector<WalArchive>& archives
    )
        : store_(store), snapshots_(snapshots), archives_(archives) {}

    /// Checks that the store has a base backup and every segment for a restore to the end of the
    /// archive `id`. If `reads_wal` is set, it also verifies their records. An error means that the
    /// store could not be asked.
    Result<model::RestoreCheck> check(const std::string& id, bool reads_wal);
    /// Returns the earliest time from which every later one can be restored, if there is one.
    Result<std::optional<WallTime>> unbroken_since(const WalArchive& archive);

private:
    /// Returns the name of the first segment that the store lacks, or "".
    Result<std::string> missing_segment(const RecoveryPlan& plan);

    WalStore& store_;
    const std::vector<ResticSnapshot>& snapshots_;
    const std::vector<WalArchive>& archives_;
    /// The listings so far, by directory.
    Map<std::set<std::string>> listed_;
};

}  // namespace nl::backup
