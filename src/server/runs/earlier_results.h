#pragma once
// Steps that need not run, because an earlier run of their job has their results. Pure.

#include "base/time.h"
#include "jobspec/step_graph.h"
#include "model/job/job.h"
#include "model/runs/run.h"
#include "state/snapshot.h"

#include <cstdint>
#include <functional>

namespace nl::server {

/// The step's result in an earlier run, if the group is still the same: migrating once is enough.
/// It succeeded, or it was skipped, which its conditions say again. Null if it has to run.
const model::RunStep* earlier_result(
    const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
);

/// A step whose turn has come.
struct StepBeginning {
    const state::Snapshot& snapshot;
    const model::Job& job;
    const jobspec::StepGraph& graph;
    const model::Run& run;
    std::uint32_t step{0};
    /// The run's steps as they are now, which may not be in the state yet.
    std::function<model::RunStep(std::uint32_t step)> row_of;
};

/// What the step's `reuse` asks for: its own result in another run of the job, or of another child
/// of the same parent, that is no older than that. The step was the same, and what it gets from the
/// steps before it is, too: values, and files of the same runs. Null if there is none.
const model::RunStep* reusable_result(const StepBeginning& of, WallTime now);

}  // namespace nl::server
