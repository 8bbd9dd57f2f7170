#pragma once
// Moves allocations to better nodes, a few at a time: those that a plan names (sched/rebalance),
// when an operator begins a run, at the times of a schedule, or whenever there is something to
// gain. Never takes away more of a group than its migrate and update blocks allow, and goes on when
// what was moved runs well; if it does not, the run ends. Acts only by commands: how far it is
// stands in the state (model/rebalance.h), so that the next leader goes on. Owned by
// server::Leader.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "expr/cron.h"
#include "model/rebalance.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace nl::server {

/// After a move has failed, the cluster moves nothing by itself for so long.
inline constexpr Duration kRebalancePause = hours(1);
/// A plan that is older is made anew.
inline constexpr Duration kRebalancePlanAge = minutes(5);

class Rebalancer {
public:
    /// `zones`: for the schedule; null knows UTC only.
    explicit Rebalancer(std::shared_ptr<const expr::ZoneSource> zones) : zones_(std::move(zones)) {}

    void rebuild(Instant now) { due_ = now; }
    void applied(const state::Effects& effects, Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    /// Whether a plan is wanted. Whoever takes the wish has one made and gives it to planned().
    bool take_wish() { return std::exchange(wishes_, false); }
    void planned(model::RebalancePlan plan, Instant now);
    Instant next_deadline() const { return due_; }

private:
    class Round;
    struct Plan {
        std::vector<model::RebalanceMove> moves;
        Instant made;
        std::size_t begun{0};
        /// What is left of it waits for its groups.
        bool is_stuck{false};
    };

    void wish_for_plan(Instant now);
    /// When the schedule's next run begins.
    std::optional<WallTime> next_run(const model::Rebalancing& row) const;

    std::shared_ptr<const expr::ZoneSource> zones_;
    /// The run that the plan and what was refused belong to.
    Uuid run_;
    std::optional<Plan> plan_;
    /// Since when one is being made.
    std::optional<Instant> asked_;
    bool wishes_{false};
    /// Allocations whose new nodes did not take them, during this run.
    std::set<Uuid> refused_;
    /// Something may be worth moving that was not when the last plan was made.
    bool is_fresh_{true};
    Instant look_at_;
    /// The index of the progress that the last command was made from; until the state shows it, or
    /// it must be lost, nothing more is decided.
    std::optional<Index> proposed_;
    Instant proposed_until_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
