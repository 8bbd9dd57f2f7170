#pragma once
// Finds the pairs of nodes that the private network connects neither directly nor through its
// relay.

#include "state/snapshot.h"

#include <map>
#include <set>

namespace nl::server {

/// Returns each node's partners, so every link appears twice. Nodes that the servers cannot reach
/// either are left out, because they are reported as such.
std::map<Uuid, std::set<Uuid>> broken_links(const state::Snapshot& snapshot);

}  // namespace nl::server
