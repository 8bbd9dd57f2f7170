#pragma once
// What the run of a workflow lets the scheduler do with a group.

#include "model/job/job.h"
#include "model/runs/run.h"

namespace nl::sched {

enum class StepGate : unsigned char {
    /// Place, update and replace as ever.
    Open,
    /// Its step does not run yet, or never will: what there is stays as it is.
    Closed,
    /// Its step is over: what still runs ends.
    Over,
};

/// `step` null: the run is forgotten, which only finished ones are.
StepGate gate_of(const model::Job& job, const model::TaskGroup& group, const model::RunStep* step);

}  // namespace nl::sched
