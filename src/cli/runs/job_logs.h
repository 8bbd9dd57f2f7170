#pragma once
// `job logs` prints the output of all of a job's tasks, prefixing each line with its source.

#include "cli/context.h"
#include "cli/everyday/services.h"

#include <vector>

namespace nl::cli {

/// Runs `job logs`, whose context has only the job as its argument, for some services of the job.
/// An empty list selects all of them.
Result<int> print_service_logs(Context& context, const std::vector<JobService>& services);

}  // namespace nl::cli
