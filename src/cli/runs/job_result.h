#pragma once
// Waiting for a run to end and handing its result back: the output of its tasks and the exit code.
// For `job dispatch -wait`, so that a dispatched job can stand in a script like a local command.

#include "cli/context.h"

#include <functional>
#include <string>

namespace nl::cli {

/// Follows the job until it is dead, then prints what the last try of its tasks wrote (standard
/// output to standard output, standard error to standard error), allocations in order of their
/// names. What it waits for and each try again is told on standard error while it happens. Returns
/// the largest exit code of its tasks; 1 if one failed without one, or if the job is gone.
/// `on_round` gets the job's allocations every few seconds while it runs.
Result<int> wait_for_result(
    Context& context,
    Api& api,
    const std::string& job_id,
    const std::string& evaluation_id,
    const std::function<void(Doc allocations)>& on_round = {}
);

}  // namespace nl::cli
