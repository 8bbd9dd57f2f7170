#pragma once
// The rows of jobs' scaling policies. Internal to state.
//
// Releases before feature level 7 gave the same ID to the policies of all jobs that one command
// registered. Applying their commands and loading their snapshots follow one rule, so that both
// give the same state: the policy that was created first keeps the ID, and each later one gets an
// ID derived from that ID and its job. The rule does not depend on the feature level, because a
// snapshot does not record the level at which a row was created.

#include "state/apply/applying.h"

#include <vector>

namespace nl::state {

/// Replaces the job's policies by those of its groups and tasks. A policy with the same target as
/// before keeps its ID.
void put_scaling_policies(Applying& a, const model::Job& job);

/// Inserts all policies of a snapshot, given in their saved order, and repairs duplicate IDs. The
/// jobs must be loaded already.
void load_scaling_policies(Heap& heap, Tables& tables, std::vector<model::ScalingPolicy> saved);

}  // namespace nl::state
