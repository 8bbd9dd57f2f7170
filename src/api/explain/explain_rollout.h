#pragma once
// What explanations say of changed files that allocations take in turn
// (model/allocation/rollout.h). Internal to api.

#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::api {

void add_alloc_rollout(const state::AllocView& alloc, WallTime now, std::vector<std::string>& out);
/// How far the job's allocations are with them, and what keeps the next ones from them.
void add_job_rollout(
    const state::Snapshot& snapshot, const model::Job& job, std::vector<std::string>& out
);

}  // namespace nl::api
