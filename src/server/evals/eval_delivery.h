#pragma once
// Evaluations on their way through a scheduler: hands them out to workers as there is room, gives
// their plans to the plan applier, and hands an evaluation out again when others took the room that
// its plan counted on.
//
// Owned by server::Leader, alive only while leading.

#include "base/rng.h"
#include "base/time.h"
#include "server/evals/broker.h"
#include "server/evals/contention.h"
#include "server/evals/plan_applier.h"
#include "server/leader.h"
#include "server/nodes/node_reach.h"
#include "server/runs/step_plans.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

namespace nl::server {

class EvalDelivery {
public:
    /// The leader's own, all of which outlive this.
    struct Parts {
        const LeaderOptions& options;
        /// The newest state, whenever a function is called.
        const state::Snapshot& snapshot;
        Rng& rng;
        Broker& broker;
        PlanApplier& applier;
        NodeReach& reach;
        StepPlans& step_plans;
    };

    explicit EvalDelivery(const Parts& parts) : parts_(parts) {}

    /// Adds to `work` what workers may begin.
    void feed(std::vector<EvalWork>& work, Instant now, WallTime wall);
    /// A worker's answer to one of them.
    void done(EvalDone done, Instant now);
    void plan_ended(const PlanOutcome& outcome, Instant now);
    /// When feed() is worth another call though nothing happened.
    Instant next_deadline() const { return next_turn_; }

private:
    Instant turn_ends() const;
    void hand_out(
        std::vector<EvalWork>& work,
        std::uint64_t token,
        std::shared_ptr<const model::Evaluation> eval,
        Instant now,
        WallTime wall
    );
    void drop(std::uint64_t token);

    Parts parts_;
    std::size_t with_workers_{0};
    /// By delivery: the evaluation, and how many plans were made for it.
    std::map<std::uint64_t, std::shared_ptr<const model::Evaluation>> evals_;
    std::map<std::uint64_t, int> attempts_;
    /// Of them, those whose plan came true in part only: they wait for a scheduler once more.
    std::deque<std::uint64_t> again_;
    Contention contention_;
    Instant turn_began_;
    Instant next_turn_ = Instant::max();
};

}  // namespace nl::server
