#pragma once
// Which of the nodes that could take new work have a connection to the leader. One whose connection
// is lost gets nothing new from that moment on, long before its heartbeat runs out; what runs on it
// is left alone, for a short break must replace nothing. A new leader begins without connections:
// nothing is placed until all nodes have come, or for a moment at most (`grace`); then those that
// have not come are passed over.
//
// Owned by server::Leader. Nothing of this is in the state: connections come and go too often.

#include "base/time.h"
#include "base/uuid.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <memory>
#include <set>
#include <vector>

namespace nl::server {

class NodeReach {
public:
    /// `grace` 0: connections do not matter, every node is within reach.
    NodeReach(Duration grace, const state::Snapshot& snapshot, Instant now);

    void changed(const state::NodeChange& change);
    /// True if it was missing: there is room now that was not counted.
    bool connected(const Uuid& node);
    void lost(const Uuid& node);

    /// Until when nothing is placed; a time that is past for no wait.
    Instant waits_until() const { return grace_ends_; }
    bool is_missing(const Uuid& node) const { return missing_.contains(node); }
    const std::set<Uuid>& missing() const { return missing_; }
    /// The same as a list for schedulers; never null, the same object until something changes.
    std::shared_ptr<const std::vector<Uuid>> list();

    /// A pass that looks at each node by itself (system jobs) leaves out the missing ones.
    void note_passed_over() { passed_over_.insert(missing_.begin(), missing_.end()); }
    /// Whether such a pass left out this node, which is back: it is to be looked at again. Once.
    bool take_passed_over(const Uuid& node) { return passed_over_.erase(node) > 0; }

private:
    void note_arrivals();

    bool matters_{false};
    /// Past once all nodes were there.
    Instant grace_ends_;
    std::set<Uuid> connected_;
    /// Ready, and not connected.
    std::set<Uuid> missing_;
    std::set<Uuid> passed_over_;
    std::shared_ptr<const std::vector<Uuid>> told_;
};

}  // namespace nl::server
