#pragma once
// Follows the jobs that the servers create for backups and restores.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Waits for the job of the response `started`, and prints its task's output. With -detach, it only
/// names the job.
Result<int> follow_backup_job(Context& context, Api& api, Doc started);

/// Reads the end of a running backup task's output, and says why the task waits for the store.
class BackupProgress {
public:
    BackupProgress(const Context& context, Api& api) : context_(context), api_(api) {}

    /// Returns that output, or "" if the task is not running.
    std::string poll(Doc allocations);

private:
    const Context& context_;
    Api& api_;
    std::string last_wait_;
};

}  // namespace nl::cli
