#pragma once
// Describes in one line what a workflow run is waiting for, other than its own steps. Each function
// returns "" if the run is not waiting. Pure.

#include "model/job/job.h"
#include "model/runs/run.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

inline constexpr std::string_view kWaitsForTurn =
    "waits for its turn: the limit on concurrent launches has been reached";

/// Describes the first unmet dependency on another job or service.
std::string external_wait_reason(
    const state::Snapshot& state, const model::Run& run, const std::vector<model::Dependency>& after
);

/// Describes the first unmet dependency of the whole job.
std::string job_wait_reason(
    const state::Snapshot& state, const model::Run& run, const model::Job& job
);

/// Describes a wait for the run of an earlier version, or for other launches of the same job.
std::string queue_wait_reason(const state::Snapshot& state, const model::Run& run);

/// Describes either kind of wait, if no step is running. `job` is the version that the run
/// executes.
std::string why_run_waits(
    const state::Snapshot& state, const model::Run& run, const model::Job& job
);

}  // namespace nl::server
