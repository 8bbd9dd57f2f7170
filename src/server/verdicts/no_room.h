#pragma once
// Why a job's allocations find no place, in one line from what its evaluations noted. Far cheaper
// than sched/explain.h, which asks every node. Internal to server/verdicts.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server::verdicts {

/// "" if none waits for a place. `has_none`: the job is for every node and runs on none.
std::string why_no_room(const state::Snapshot& state, const model::Job& job, bool has_none);

}  // namespace nl::server::verdicts
