#pragma once
// Decides whether an allocation may start while another one on the same node may still run
// (docs/reference/guarantees.md, "One writer"). Predecessors on other nodes are the subject of
// alloc/alloc_previous.cc, and CSI volumes have claims.
//
// Waiting cannot deadlock. An allocation waits only for one that is stopping, that has started, or
// that it replaces. The first two wait for nothing on this node, and the third is older.

#include "model/allocation/allocation.h"

#include <optional>
#include <string>

namespace nl::client {

/// An allocation of this node whose tasks have not all ended.
struct Neighbor {
    const model::Allocation& alloc;
    const model::TaskGroup& group;
    bool is_stopping{};
    /// False while it waits for another allocation of this node.
    bool is_admitted{};
};

/// Returns false if the allocation has nothing that it could share with another one.
bool may_have_to_wait(const model::Allocation& alloc, const model::TaskGroup& group);

/// Returns the message that explains why `alloc` has to wait for `other`, or nullopt if it does
/// not.
std::optional<std::string> reason_to_wait(
    const model::Allocation& alloc, const model::TaskGroup& group, const Neighbor& other
);

/// Returns the same for an allocation that has ended, but whose process or container may be left.
/// Only its ports matter.
std::optional<std::string> reason_to_wait_for_port(
    const model::Allocation& alloc, const model::Allocation& ended
);

}  // namespace nl::client
