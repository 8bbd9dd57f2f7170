#pragma once
// Finds results of earlier runs that let a workflow step be skipped. Pure.

#include "base/time.h"
#include "jobspec/step_graph.h"
#include "model/job/job.h"
#include "model/runs/run.h"
#include "model/runs/stored_inputs.h"
#include "state/snapshot.h"

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace nl::server {

/// Returns the step's succeeded or skipped result from an earlier run if the group is unchanged, so
/// that a migration, for example, runs only once. Returns null if the step must run.
const model::RunStep* earlier_result(
    const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
);

/// Returns, for each step of a resumed job, the succeeded result that it keeps, or null.
std::vector<const model::RunStep*> kept_results(
    const state::Snapshot& snapshot, const model::Job& job, const jobspec::StepGraph& graph
);

/// Returns the items of a resumed step that need not run, because they have succeeded and their
/// files are retained. With `needs_values`, their output values must be stored too.
std::vector<model::ReusedItem> resumable_items(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Inputs& inputs,
    bool needs_values,
    WallTime now
);

/// Servers of 0.7.0 let only nodes with this attribute fetch the files of earlier runs.
inline constexpr const char* kReusedOutputsAttribute = "nomad.reused_outputs";

/// Returns true if the source of one of the job's artifacts, with a slash added, has this prefix.
bool reads_outputs(const model::Job& job, std::string_view prefix);

/// A step that is ready to start.
struct ReadyStep {
    const state::Snapshot& snapshot;
    const model::Job& job;
    const jobspec::StepGraph& graph;
    const model::Run& run;
    std::uint32_t step{0};
    /// Returns a step's current row, which may not be in the state yet.
    std::function<model::RunStep(std::uint32_t step)> row_of;
};

/// Returns a result of this step that is no older than its `reuse` duration, from another run of
/// the job or of a sibling job, or null. The step's definition and its inputs (values and files)
/// must be identical.
const model::RunStep* reusable_result(const ReadyStep& of, WallTime now);

}  // namespace nl::server
