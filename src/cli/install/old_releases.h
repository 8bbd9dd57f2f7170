#pragma once
// Finds the machines of a running cluster that are too old for a rolling upgrade to this program.

#include "cli/context.h"

namespace nl::cli {

/// `node` is the response of the route `node/ID`.
bool is_outdated_node(Doc node);

/// Fails with the steps to take if a server of the agent's region is too old. `members` is the
/// response of the route `agent/members`, or null.
Result<void> check_server_releases(Doc members);

/// Fails if the servers would reject a ready node, whose work they would then start elsewhere.
/// Succeeds if the nodes cannot be listed.
Result<void> check_node_releases(Api& api);

}  // namespace nl::cli
