#pragma once
// Runs the check of a restored copy in the helper task, and ends it before the node's other tasks
// lack disk space or memory. All functions block.

#include "backup/backup_session.h"

namespace nl::backup {

/// The space that a restore leaves free, for the recovery and for the node's other tasks.
inline constexpr std::int64_t kRestoreReserveBytes = 128 << 20;

/// Returns the space that must stay free at `path` for the node to keep accepting allocations, with
/// the default of `disk.min_free`. It is at least kRestoreReserveBytes.
std::int64_t node_reserve_bytes(const std::string& path);

/// Errors: ResourceExhausted if the node is short of memory, or if its data directory has less than
/// `disk_reserve` bytes free.
Result<void> check_node_resources(std::int64_t disk_reserve);

/// Gives the helper the variables, settings and files of the database's job. If the job does not
/// show the server's arguments, those in `start_file` are used, which is a postmaster.opts.
Result<void> configure_helper(const model::BackupPermit& permit, std::string_view start_file);

struct CheckResult {
    enum class Outcome : unsigned char { Passed, Failed, NotRun };
    Outcome outcome{};
    /// Why it has failed or could not run.
    std::string reason{};
    /// True if it was ended for lack of disk space.
    bool has_filled_disk{};
};

/// Runs the helper's command `which` on the directory `scratch`, in which `data` is PostgreSQL's.
/// Afterwards, no process of the command works there.
CheckResult run_check(
    BackupSession& session,
    const char* which,
    const std::string& scratch,
    const std::string& data,
    std::int64_t disk_reserve
);

}  // namespace nl::backup
