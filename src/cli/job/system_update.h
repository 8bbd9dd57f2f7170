#pragma once
// The deployment of a system job succeeds without the nodes that have no room for the new version.
// This finds out whether a command may report success all the same.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Returns 2, and says why, if a ready and eligible node keeps an older version of the system job,
/// if an update reaches no node, or if no node has room for one of its groups. Otherwise returns 0,
/// and still names the nodes with an older version. Call it after `evaluation`, that of the
/// registration, has been monitored to its end.
Result<int> check_system_update(
    const Context& context, Api& api, const std::string& job, const std::string& evaluation
);

}  // namespace nl::cli
