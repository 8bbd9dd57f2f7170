#pragma once
// When an allocation can be counted on while others of its group are moved, restarted or replaced.

#include "base/time.h"
#include "model/job/job.h"
#include "state/snapshot.h"

namespace nl::sched {

/// Found healthy by its node, as the update block asks in a deployment and the migrate block
/// without one. Of what is no service, and while some servers are older: running for as long as the
/// migrate block asks for, where clients can find it. With files of change_mode "rollout": found
/// healthy with the content that it has, since it was placed, restarted or took that.
bool runs_well(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const model::TaskGroup& group,
    WallTime wall
);

/// Another is to take its place: it was asked to migrate, or rebalancing moves it and ends it
/// first.
bool is_leaving(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace nl::sched
