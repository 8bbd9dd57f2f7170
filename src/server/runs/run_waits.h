#pragma once
// What a workflow's run waits for besides its own steps, in one line; "" for nothing. Pure.

#include "model/job/job.h"
#include "model/runs/run.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

inline constexpr std::string_view kWaitsForTurn =
    "waits for its turn: as many launches run as may run at once";

/// The first of these other jobs and services that is not as it is wanted.
std::string open_outside(
    const state::Snapshot& state, const model::Run& run, const std::vector<model::Dependency>& after
);

/// Inside its job: the run of an earlier version, or other launches.
std::string open_turn(const state::Snapshot& state, const model::Run& run);

/// Any of these, while none of its steps runs. `job` is the version that it carries out.
std::string why_run_waits(
    const state::Snapshot& state, const model::Run& run, const model::Job& job
);

}  // namespace nl::server
