#pragma once
// What the servers' configuration says of templates that name no change_mode
// (job_default_change_mode).

#include "api/context.h"
#include "model/job/job.h"

namespace nl::api {

/// In jobs that have an `update` block to follow; once all servers know the mode.
void choose_change_modes(model::JobSpec& job, const Context& context);

}  // namespace nl::api
