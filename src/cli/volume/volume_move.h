#pragma once
// Functions that `volume move` shares with other commands.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Returns the dynamic host volume with this name or ID prefix, and selects its namespace in `api`.
Result<Value> find_host_volume(Api& api, const std::string& typed);

/// Returns the list entry of the node named `typed`, or else of the only node with that ID prefix.
Result<Value> find_volume_node(Api& api, const std::string& typed);

/// Warns about jobs that their volumes pin to `node`, and explains how to move them. `node` must be
/// the full node object.
void warn_of_pinned_jobs(const Context& context, Api& api, Doc node);

}  // namespace nl::cli
