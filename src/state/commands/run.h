#pragma once
// Commands for workflow runs. A run starts when its job version is registered
// (Applying::begin_run), and the leader drives its steps (server/runs/steps.h).

#include "model/allocation/evaluation.h"
#include "model/runs/run.h"
#include "state/command.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Maximum number of step changes in one command.
inline constexpr std::size_t kStepChangesMax = 4096;

struct StepChange {
    std::string step{};
    model::StepState state{};
    std::string why{};
    std::optional<std::int64_t> exit_code{};
    std::int64_t count{};
    std::int64_t done{};
    std::int64_t failed{};
    Value items{};
    Uuid taken_from{};
    /// The step's expected modify_index. The change is skipped if it differs.
    Index seen{};
    /// Sets RunStep::reused unless it is empty.
    std::vector<model::ReusedItem> reused{};

    NL_FIELDS(
        StepChange,
        (1, step),
        (2, state),
        (3, why),
        (4, exit_code),
        (5, count),
        (6, done),
        (7, failed),
        (8, items),
        (9, taken_from),
        (10, seen),
        (11, reused)
    )
};

/// Updates the steps of one run, optionally finishes the run, and creates the resulting
/// evaluations. Applied alone or with the plan that places the steps (AcceptedPlan::steps).
struct RunSteps {
    static constexpr CommandType kType = CommandType::RunSteps;
    Uuid run{};
    std::vector<StepChange> steps{};
    /// The run's final state, or Running if it continues.
    model::RunState state{};
    std::string why{};
    std::vector<model::Evaluation> evals{};
    /// The run's expected modify_index, if applied with a plan.
    Index seen{};

    NL_FIELDS(RunSteps, (1, run), (2, steps), (3, state), (4, why), (5, evals), (6, seen))
};

struct StepAgain {
    std::string step{};
    /// If true, copies that succeeded run again too.
    bool whole{};

    NL_FIELDS(StepAgain, (1, step), (2, whole))
};

/// Cancels, pauses or retries a run for an operator. Rejected if the run does not exist, or if
/// `again` is set and the job has changed or is stopped.
struct RunControl {
    static constexpr CommandType kType = CommandType::RunControl;
    Uuid run{};
    /// 0 does not cancel, 1 cancels all but the cleanup steps, and 2 cancels those too.
    std::uint32_t cancel{};
    std::optional<bool> pause{};
    /// Finished steps to retry. This reopens the run.
    std::vector<StepAgain> again{};
    /// Items to cancel in a run of one step, and the evaluation that gives up their places in the
    /// queue. Items that have succeeded are skipped.
    std::vector<std::uint32_t> cancelled_items{};
    std::vector<model::Evaluation> evals{};

    NL_FIELDS(
        RunControl, (1, run), (2, cancel), (3, pause), (4, again), (5, cancelled_items), (6, evals)
    )
};

/// Deletes runs.
struct RunsReap {
    static constexpr CommandType kType = CommandType::RunsReap;
    std::vector<Uuid> runs{};

    NL_FIELDS(RunsReap, (1, runs))
};

/// Records that a node stores output files of the run. Rejected if the run does not exist.
struct RunOutputsAt {
    static constexpr CommandType kType = CommandType::RunOutputsAt;
    Uuid run{};
    Uuid node{};

    NL_FIELDS(RunOutputsAt, (1, run), (2, node))
};

/// Returns the step with the change applied.
model::RunStep changed_step(model::RunStep step, const StepChange& change, WallTime now);
/// Returns true if the run and its job have not changed since the command was built.
bool is_still_valid(Applying& a, const RunSteps& command);

Result<void> apply(Applying& a, const RunSteps& command);
Result<void> apply(Applying& a, const RunControl& command);
Result<void> apply(Applying& a, const RunsReap& command);
Result<void> apply(Applying& a, const RunOutputsAt& command);

}  // namespace nl::state::commands

namespace nl::codec {
extern template const StructType& struct_type<state::commands::RunSteps>();
}  // namespace nl::codec
