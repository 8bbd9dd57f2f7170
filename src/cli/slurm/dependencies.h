#pragma once
// Turns --dependency into the entries of a job's `after`.

#include "cli/context.h"
#include "io/unique_fd.h"
#include "slurm/request.h"

namespace nl::cli {

Result<Value::List> slurm_dependencies(Api& api, const slurm::Request& request);

/// For `singleton`, returns a lock to hold until the job is registered, so that two submissions do
/// not overlook each other. It is empty for other requests, and if the user has no writable home.
io::UniqueFd lock_singletons(const Context& context, const slurm::Request& request);

}  // namespace nl::cli
