#pragma once
// Runs a job's command with this process's terminal or pipes, as `job shell` does.

#include "cli/submit/here_job.h"

#include <functional>

namespace nl::cli {

/// Registers a job that was prepared with `has_session` and `waits`, waits for its turn, and
/// returns its command's exit code. The job does not outlast this process by more than a minute, or
/// five if it outlasts its session. `on_start` gets the job's number when its turn has come.
Result<int> run_item_session(
    const Context& context,
    Api& api,
    HereRequest request,
    bool wants_terminal,
    const std::function<void(std::int64_t)>& on_start = {}
);

void add_job_shell_command(Registry& registry);

}  // namespace nl::cli
