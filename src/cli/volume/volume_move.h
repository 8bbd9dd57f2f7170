#pragma once
// What other commands use of `volume move`.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// The list entry of the node with this name, or else of the only one whose ID starts so.
Result<Value> find_volume_node(Api& api, const std::string& typed);

/// Warns of the jobs that cannot leave the node because their volumes are on it, and says how to
/// move those. `node` is the whole node.
void warn_of_pinned_jobs(const Context& context, Api& api, Doc node);

}  // namespace nl::cli
