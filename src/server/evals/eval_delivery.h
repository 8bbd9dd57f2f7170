#pragma once
// Dispatches evaluations to free scheduler workers, passes their plans to the plan applier, and
// retries an evaluation when its plan conflicts with another.
//
// Owned by server::Leader; exists only during leadership.

#include "base/rng.h"
#include "base/time.h"
#include "server/evals/broker.h"
#include "server/evals/contention.h"
#include "server/evals/plan_applier.h"
#include "server/leader.h"
#include "server/nodes/node_reachability.h"
#include "server/runs/step_plans.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <vector>

namespace nl::server {

class JobQueue;

class EvalDelivery {
public:
    /// Components of the leader. All must outlive this object.
    struct Parts {
        const LeaderOptions& options;
        /// Refers to the latest state during every call.
        const state::Snapshot& snapshot;
        Rng& rng;
        Broker& broker;
        JobQueue& queue;
        PlanApplier& applier;
        NodeReachability& reach;
        StepPlans& step_plans;
    };

    explicit EvalDelivery(const Parts& parts) : parts_(parts) {}

    /// Appends the evaluations that workers can start now to `work`.
    void feed(std::vector<EvalWork>& work, Instant now, WallTime wall);
    /// Handles a worker's result for an evaluation.
    void done(EvalDone done, Instant now);
    void plan_ended(const PlanOutcome& outcome, Instant now);
    /// Returns when to call feed() again if no event occurs.
    Instant next_deadline() const { return next_turn_; }

private:
    Instant turn_ends() const;
    void dispatch_eval(
        std::vector<EvalWork>& work,
        std::uint64_t token,
        std::shared_ptr<const model::Evaluation> eval,
        Instant now,
        WallTime wall
    );
    void drop(std::uint64_t token);

    Parts parts_;
    std::size_t with_workers_{0};
    /// The evaluation and its number of plan attempts, by delivery token.
    std::map<std::uint64_t, std::shared_ptr<const model::Evaluation>> evals_;
    std::map<std::uint64_t, int> attempts_;
    /// Deliveries whose plans were only partly applied and must be scheduled again.
    std::deque<std::uint64_t> again_;
    /// The jobs that have a plan in flight, each with the deliveries that wait for its outcome.
    std::map<JobKey, std::vector<std::uint64_t>> planned_;
    /// Deliveries of batch jobs that have lost too often, and join the queue with their next pass.
    std::set<std::uint64_t> yielding_;
    Contention contention_;
    Instant turn_began_;
    Instant next_turn_ = Instant::max();
};

}  // namespace nl::server
