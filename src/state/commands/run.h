#pragma once
// Commands about runs of workflows. A run begins with the command that registers its job version
// (Applying::begin_run); what becomes of its steps is decided by the leader (server/runs/steps.h).
// All are proposed only where workflows_have_runs() (state/features.h).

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

/// Steps changed by one command; what is more goes with the next.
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
    /// The step's modify_index when this was decided: one that changed since stays as it is.
    Index seen{};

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
        (10, seen)
    )
};

/// Steps of one run go on, perhaps its end, and the evaluations that follow from them. By itself,
/// or with the plan that places them (AcceptedPlan::steps).
struct RunSteps {
    static constexpr CommandType kType = CommandType::RunSteps;
    Uuid run{};
    std::vector<StepChange> steps{};
    /// The run's end; Running while it goes on.
    model::RunState state{};
    std::string why{};
    std::vector<model::Evaluation> evals{};
    /// With a plan: the run's modify_index when this was decided.
    Index seen{};

    NL_FIELDS(RunSteps, (1, run), (2, steps), (3, state), (4, why), (5, evals), (6, seen))
};

struct StepAgain {
    std::string step{};
    /// Also the copies that succeeded.
    bool whole{};

    NL_FIELDS(StepAgain, (1, step), (2, whole))
};

/// What people want of a run. Refusals: there is no such run; `again` of one whose job has changed
/// or is stopped.
struct RunControl {
    static constexpr CommandType kType = CommandType::RunControl;
    Uuid run{};
    /// 1 ends all but the steps that clean up, 2 those too; 0 leaves it.
    std::uint32_t cancel{};
    std::optional<bool> pause{};
    /// Steps that are over and begin again; the run goes on with them.
    std::vector<StepAgain> again{};

    NL_FIELDS(RunControl, (1, run), (2, cancel), (3, pause), (4, again))
};

/// Forgets runs.
struct RunsReap {
    static constexpr CommandType kType = CommandType::RunsReap;
    std::vector<Uuid> runs{};

    NL_FIELDS(RunsReap, (1, runs))
};

/// From now on a node holds files that steps of the run have kept. Refusal: there is no such run.
struct RunOutputsAt {
    static constexpr CommandType kType = CommandType::RunOutputsAt;
    Uuid run{};
    Uuid node{};

    NL_FIELDS(RunOutputsAt, (1, run), (2, node))
};

/// The step as it stands after the change.
model::RunStep changed_step(model::RunStep step, const StepChange& change, WallTime now);
/// Whether the run, and the job that it carries out, are still as they were when this was decided.
bool still_holds(Applying& a, const RunSteps& command);

Result<void> apply(Applying& a, const RunSteps& command);
Result<void> apply(Applying& a, const RunControl& command);
Result<void> apply(Applying& a, const RunsReap& command);
Result<void> apply(Applying& a, const RunOutputsAt& command);

}  // namespace nl::state::commands

namespace nl::codec {
extern template const StructType& struct_type<state::commands::RunSteps>();
}  // namespace nl::codec
