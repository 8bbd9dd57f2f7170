#pragma once
// Prepares restored PostgreSQL files, so that the database recovers by itself at its next start,
// whatever its job looks like. All functions block.

#include "backup/postgres_directory.h"
#include "backup/recovery_plan.h"

namespace nl::backup {

/// Adds the WAL of `plan`, which must have archives, and PostgreSQL's recovery settings to a base
/// backup. A zero `target` means the end of the archive. Returns the time of the last transaction
/// that will be recovered, or zero if the WAL has none. Errors: Corruption if WAL is missing or
/// damaged; ResourceExhausted if less than `reserve` bytes of the disk are free.
Result<WallTime> prepare_recovery(
    const PostgresDirectory& data,
    WalStore& store,
    const RecoveryPlan& plan,
    WallTime target,
    std::int64_t reserve
);

/// Returns the size of the WAL that prepare_recovery() has added and that is not yet replayed.
std::int64_t pending_wal_bytes(const PostgresDirectory& data);

/// Links that WAL into pg_wal, where PostgreSQL finds it even if its arguments name another
/// `restore_command`. Call it if the job's own server will do the recovery.
Result<void> link_pending_wal(const PostgresDirectory& data);

/// Reads all WAL of `plan` as a restore would. Errors: as above.
Result<void> verify_wal(WalStore& store, const RecoveryPlan& plan);

/// Makes PostgreSQL refuse to start on these files.
Result<void> keep_database_closed(const PostgresDirectory& data);

}  // namespace nl::backup
