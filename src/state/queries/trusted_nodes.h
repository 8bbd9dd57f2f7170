#pragma once
// Which nodes may identify a team's members, and run their jobs.

#include "state/effects.h"
#include "state/snapshot.h"

#include <optional>
#include <string>

namespace nl::state {

/// Each removed machine's ID has a separate variable, so that a check needs no decryption.
inline constexpr const char* kRemovedMachinePrefix = "nomad/private/removed/";

/// Returns the path of the variable in the default namespace whose existence makes the node
/// trusted. It has the index of the node's first registration. A registered node cannot change its
/// secret, so a machine that later takes the same ID is not trusted.
std::string trust_record_path(const model::Node& node);

/// Returns the node whose record the change creates, if it is such a change.
std::optional<Uuid> newly_trusted_node(const Change& change);

/// Returns false for a node that is unknown or has been removed.
bool is_trusted_node(const Snapshot& snapshot, const Uuid& node);

/// Returns the index at which the node last became trusted, or 0 if it is not trusted.
Index trusted_since(const Snapshot& snapshot, const Uuid& node);

/// Returns true for a member's allocation that was placed on an earlier node with the same ID.
bool is_hidden_from_its_node(const Snapshot& snapshot, const AllocView& alloc);

}  // namespace nl::state
