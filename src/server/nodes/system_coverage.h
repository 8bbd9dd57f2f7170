#pragma once
// Makes sure that a system job reaches every node that becomes eligible. The evaluations that come
// with a change of a node were made from an earlier state, so they miss a job or another change of
// the node that was committed in between. This checks the state after the change instead. Acts only
// through commands. Owned by server::Leader; a new leader checks every node.

#include "base/rng.h"
#include "base/time.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <optional>
#include <set>

namespace nl::server {

class SystemCoverage {
public:
    void rebuild(const state::Snapshot& snapshot, Instant now);
    /// Call for a change after which the node may take work that it could not take before.
    void node_changed(const Uuid& node, Instant now);
    /// Returns evaluations for the system jobs that a changed node lacks.
    std::optional<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const { return due_; }

private:
    std::set<Uuid> changed_;
    /// The nodes of the last command, which may get lost, and one of its evaluations.
    std::set<Uuid> proposed_for_;
    Uuid proposed_eval_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
