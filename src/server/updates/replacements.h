#pragma once
// Follows planned replacements (model/allocation/replacement.h) to their results. It stops the old
// allocation when a successor that started first is healthy, stops that successor if it fails, and
// withdraws a request whose owner has ended. Drains, restarts, template rollouts and spare
// instances request them, and the scheduler places the successor. Acts only through commands. Owned
// by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "server/nodes/node_probes.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/commands/alloc.h"
#include "state/snapshot.h"

#include <map>
#include <vector>

namespace nl::server {

/// Returns true if a planned replacement of the allocation starts its successor first.
bool is_replaced_beside(const state::AllocView& alloc);
/// Returns the request to replace the allocation, in whichever order its group allows. `owner_id`
/// is a restart's evaluation.
state::commands::TransitionItem planned_replacement(
    const state::AllocView& alloc, model::ReplacementOwner owner, const Uuid& owner_id = {}
);
/// Returns the allocation's last replacement if its successor failed, or else null.
const model::AllocReplacement* failed_replacement(const state::AllocView& alloc);
/// Returns true if the last evaluation could not place an allocation of this one's group.
bool lacks_room(const state::Snapshot& snapshot, const state::AllocView& alloc);

/// What the leader remembers of an open replacement. Deadlines do not depend on the calendar, and
/// start again with a new leader.
struct ReplacementTrial {
    /// The successor at the last check.
    Uuid successor;
    /// When the current wait began: for a successor, or for its health.
    Instant since;
    /// When the job was last evaluated for this replacement.
    Instant evaluated;
    /// The disruption limit kept the allocation from stopping at the last check.
    bool was_held{false};
};

class Replacements {
public:
    /// `interval` is the poll interval when nothing changes. `probes` must outlive the object.
    Replacements(Duration interval, const NodeProbes& probes)
        : interval_(interval), probes_(probes) {}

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
    Instant next_deadline() const { return open_.empty() ? Instant::max() : due_; }

    /// Asserts that the records agree with their allocations, and that each open one is followed.
    /// It reads every allocation, so only tests and the simulator call it.
    void check_invariants(const state::Snapshot& snapshot) const;

private:
    Duration interval_;
    const NodeProbes& probes_;
    /// By the allocation that is replaced.
    std::map<Uuid, ReplacementTrial> open_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
