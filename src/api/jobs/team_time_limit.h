#pragma once
// The longest run time of a team's jobs. It is applied when a job is registered, so that a new
// limit never ends work that is already running.

#include "model/job/job.h"
#include "state/snapshot.h"

namespace nl::api {

/// Gives a member's job the team's limit if it has none. `old` is the stored job, or null.
void default_to_team_time_limit(
    model::Job& job, const model::Job* old, const state::Snapshot& snapshot
);

/// Errors: InvalidArgument if a member's job could run for longer than the team's limit.
Result<void> check_team_time_limit(
    const model::Job& job, const model::Job* old, const state::Snapshot& snapshot
);

}  // namespace nl::api
