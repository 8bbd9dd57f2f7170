#pragma once
// Steps of a workflow begin in the same entry of the log that places them, so that between the end
// of one and the start of the next stands one write less. While the evaluation that follows from a
// run's change is scheduled, as if the change were in the state already (sched::Input::steps), the
// change is kept here; then it goes with the plan (commands::AcceptedPlan::steps). Where that takes
// more than one pass (no worker is free, the job is being scheduled already, others took the room),
// the change goes to the log by itself, and its evaluation is scheduled as any other.
//
// Owned by server::Leader. Nobody was told of what is kept here: a new leader finds it out again.

#include "base/time.h"
#include "base/uuid.h"
#include "model/runs/run.h"
#include "server/evals/broker.h"
#include "state/commands/run.h"
#include "state/snapshot.h"

#include <cstddef>
#include <map>
#include <memory>
#include <vector>

namespace nl::server {

class StepPlans {
public:
    using Changes = state::commands::RunSteps;
    using StepRows = std::shared_ptr<const std::vector<model::RunStep>>;

    /// More steps that change at once are no matter of milliseconds.
    static constexpr std::size_t kStepsMax = 64;

    /// True if the changes wait for their plan from now on: the broker has their evaluation. Else
    /// they are the caller's to propose, and unchanged.
    bool take(
        Changes& changes,
        const state::Snapshot& snapshot,
        Broker& broker,
        Instant now,
        WallTime wall
    );
    /// The steps as they will stand when the evaluation's plan is carried out; null for any other.
    StepRows steps_of(const Uuid& eval) const;
    /// What goes with its plan; null for any other.
    const Changes* changes_of(const Uuid& eval) const;
    /// What became of it is known: it is in the state, or was lost.
    void forget(const Uuid& eval) { kept_.erase(eval); }
    /// Those whose evaluation nobody works on. The broker forgets it: it comes again with them.
    std::vector<Changes> take_left(Broker& broker);

private:
    struct Kept {
        Changes changes;
        StepRows steps;
    };
    std::map<Uuid, Kept> kept_;
};

}  // namespace nl::server
