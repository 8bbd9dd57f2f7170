#pragma once
// Checks plans against the newest state and commits what holds: workers decide from snapshots that
// may be old, so two of them may want the same room. Each placement is checked on its node against
// the state, the plans on their way through the log and the plans before it in the same command;
// what does not fit is left out and the plan's evaluation is scheduled again on a newer state.
// Several plans share a command; several commands may be on their way.
//
// Owned by server::Leader. Never over-commits a node whatever the workers
// saw.

#include "base/strong.h"
#include "base/time.h"
#include "model/allocation/plan.h"
#include "sched/scheduler.h"
#include "server/evals/plan_rejections.h"
#include "server/updates/disruptions.h"
#include "state/commands/plan_results.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

namespace nl::server {

struct PlanApplierOptions {
    /// Plans in one command at most, and placements (a plan larger than this goes alone).
    std::size_t max_plans{256};
    std::size_t max_placements{4096};
    /// Commands on their way through the log at once. While two are, further plans gather for the
    /// next: a command costs three servers more than what a small plan adds to it.
    std::size_t max_in_flight{2};
    RejectionOptions rejections{};
};

/// What became of one plan. `token` is the delivery it answers.
struct PlanOutcome {
    std::uint64_t token{0};
    model::PlanResult result;
    /// Everything was accepted and stored with its evaluation: the delivery is done.
    bool complete{false};
    /// The command was not committed; nothing or everything of it may come true later.
    bool failed{false};
    /// Part of it was committed: the next try has less to do.
    bool progress{false};
    std::size_t placed{0};
};

class PlanApplier {
public:
    explicit PlanApplier(PlanApplierOptions options)
        : options_(options), rejections_(options.rejections) {}

    /// `steps`: those of a workflow that begin with it, if any. Such a plan is taken whole or not.
    void submit(
        std::uint64_t token, model::Plan plan, const state::commands::RunSteps* steps = nullptr
    );
    /// The next command to propose, made of the plans that wait, checked against `snapshot`;
    /// nullopt if none waits or enough are on their way. The caller names it with `ticket`.
    /// Nothing is placed on nodes of `unreachable`. What an update replaces counts among
    /// `disruptions`, and waits for those of its job that are on their way.
    std::optional<state::commands::PlanResults> take_command(
        const state::Snapshot& snapshot,
        Ticket ticket,
        WallTime now = {},
        const std::set<Uuid>& unreachable = {},
        Disruptions* disruptions = nullptr
    );
    /// A plan command's effects are in the state now: what it reserved is counted there.
    void applied(const state::Effects& effects);
    /// The command's end. Ignored for a ticket that is none of a plan command.
    void finished(Ticket ticket, const Result<Index>& result);

    /// What the plans that wait and those on their way take, by node, so that the next scheduler
    /// looks elsewhere. Never null; the same object until something changes.
    std::shared_ptr<const std::vector<sched::NodeTaken>> taken();

    std::vector<PlanOutcome> take_outcomes() { return std::exchange(outcomes_, {}); }
    /// Nodes whose plans were refused too often: the caller makes them ineligible.
    std::vector<Uuid> take_suspects() { return rejections_.take_suspects(); }

    std::size_t waiting() const { return queue_.size(); }
    std::size_t in_flight() const { return in_flight_.size(); }
    std::uint64_t plans_accepted() const { return plans_accepted_; }
    std::uint64_t placements_rejected() const { return placements_rejected_; }

private:
    struct Queued {
        std::uint64_t token;
        model::Plan plan;
        std::vector<sched::NodeTaken> takes;
        Box<state::commands::RunSteps> steps;
    };
    /// What a command on its way will take and give back, on one node.
    struct OnNode {
        state::ResourceSum takes;
        std::int64_t placed{0};
        std::vector<model::AllocatedResources> named;
    };
    /// Looked up, never walked through: its order means nothing.
    using Reservation = std::unordered_map<Uuid, OnNode>;
    struct InFlight {
        Ticket ticket;
        std::vector<PlanOutcome> outcomes;
        /// Plans refused whole while this was on its way. They are told when it has ended: before
        /// that, a worker would decide from the very state that was wrong.
        std::vector<PlanOutcome> refused;
        Reservation reservation;
        /// By which the applied command is known again.
        std::set<Uuid> marks;
        bool applied{false};
        std::vector<sched::NodeTaken> takes;
    };
    /// A plan with what it does on each node put together.
    struct Sorted;
    struct NodeCheck;
    /// The command that is being made, with what it is checked against.
    struct Draft;
    /// Numbers of a plan's placements that are not taken, in order.
    struct Refused;
    /// By number of the placement: the allocation that an update replaces.
    using Updates = std::vector<std::pair<std::uint32_t, state::AllocView>>;

    Refused refused_of(const Draft& draft, const Sorted& plan, const Updates& updates) const;
    /// Returns the nodes that refused placements, and counts it against those that are to blame.
    std::vector<Uuid> note_refusing_nodes(
        const Draft& draft, const model::Plan& plan, const Refused& refused
    );
    /// Adds what holds of the plan to the draft.
    void take_plan(Draft& draft, const Queued& item, const Updates& updates);
    /// What the command reserves counts as taken from now on.
    void send_off(InFlight&& flight);

    /// Whether what the plan's scheduler saw of the node has changed since, or is about to: then
    /// that a placement was refused says nothing about the node.
    bool others_were_faster(
        const state::Snapshot& snapshot,
        const model::Plan& plan,
        const Reservation& pending,
        const Uuid& node
    ) const;
    std::vector<std::uint32_t> rejected(
        const state::Snapshot& snapshot,
        const Sorted& plan,
        const Reservation& pending,
        const std::set<Uuid>& unreachable
    ) const;
    void reserve(
        const state::Snapshot& snapshot,
        const Sorted& plan,
        const state::commands::AcceptedPlan& accepted,
        Reservation& reservation
    ) const;

    void count(const std::vector<sched::NodeTaken>& takes, std::int64_t sign);

    PlanApplierOptions options_;
    std::deque<Queued> queue_;
    std::vector<InFlight> in_flight_;
    std::vector<PlanOutcome> outcomes_;
    std::unordered_map<Uuid, sched::NodeTaken> taken_;
    /// Made of taken_ when somebody asks.
    std::shared_ptr<const std::vector<sched::NodeTaken>> taken_told_;
    PlanRejections rejections_;
    std::uint64_t plans_accepted_{0};
    std::uint64_t placements_rejected_{0};
};

}  // namespace nl::server
