#pragma once
// The members of a replicated PostgreSQL have volumes of one name, and each archives its WAL while
// it is the primary. A restore reads their archives as one history.

#include "backup/postgres_directory.h"
#include "backup/recovery_plan.h"

namespace nl::backup {

bool is_patroni_member(const PostgresDirectory& data);

/// Returns the members' series if a restore into `volume`, whose series is `own`, concerns a
/// replicated database, and otherwise none. Volumes that only share a name are not members. Blocks.
Result<std::set<std::string>> find_members(
    WalStore& store,
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& volume,
    const std::string& own
);

/// Plans a recovery to `time`, or to the latest point if that is zero, from the member that was the
/// primary then. Errors: as in plan_recovery().
Result<RecoveryPlan> plan_across_members(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::set<std::string>& members,
    WallTime time
);

}  // namespace nl::backup
