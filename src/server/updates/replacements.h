#pragma once
// Follows planned replacements whose successor starts first (model/allocation/replacement.h). Stops
// the old allocation when the successor is healthy, and the successor if it fails. Drains, restarts
// and template rollouts request them, and the scheduler places the successor. Acts only through
// commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/commands/alloc.h"
#include "state/snapshot.h"

#include <map>
#include <vector>

namespace nl::server {

/// Returns true if a planned replacement of the allocation starts its successor first.
bool is_replaced_beside(const state::Snapshot& snapshot, const state::AllocView& alloc);
/// Returns the request to replace the allocation, in whichever order its group allows.
state::commands::TransitionItem planned_replacement(
    const state::Snapshot& snapshot, const state::AllocView& alloc
);
/// Returns the allocation's last replacement if its successor failed, or else null.
const model::AllocReplacement* failed_replacement(const state::AllocView& alloc);

class Replacements {
public:
    /// `interval` is the poll interval when nothing changes.
    explicit Replacements(Duration interval) : interval_(interval) {}

    void rebuild(const state::Snapshot& snapshot, Instant now);
    void applied(const state::Effects& effects, const state::Snapshot& snapshot, Instant now);
    /// Schedules a check soon. Call when allocations change.
    void nudge(Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    Instant next_deadline() const { return pending_.empty() ? Instant::max() : due_; }

private:
    /// The successor that an allocation had at the last check, and since when. Deadlines do not
    /// depend on the calendar, and start again with a new leader.
    struct Trial {
        Uuid successor;
        Instant since;
    };

    Duration interval_;
    std::map<Uuid, Trial> pending_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
