#pragma once
// A batch job as the lists of runs tell it. Internal to api.

#include "api/context.h"
#include "model/answers/overview.h"

namespace nl::api {

/// What the job, which is in the state, launched last.
model::JobRun newest_run(const Context& context, const model::Job& job);

}  // namespace nl::api
