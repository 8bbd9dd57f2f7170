#pragma once
// Bounds the number of batch jobs that wait in a namespace.

#include "api/context.h"
#include "base/error.h"
#include "model/job/job.h"

#include <cstddef>

namespace nl::api {

/// Checks that the job may be submitted, after `earlier` new jobs of the same request. A change to
/// a job that is already waiting or running is always allowed. Errors: ResourceExhausted.
Result<void> check_backlog(const model::Job& job, const Context& context, std::size_t earlier = 0);

}  // namespace nl::api
