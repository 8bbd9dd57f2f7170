#pragma once
// Describes the nodes that a job of `job submit -here` avoids (model/runs/node_faults.h).

#include "base/time.h"
#include "cli/requests/json.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns a line for each current fault in the job's summary.
std::vector<std::string> describe_node_faults(Doc summary, WallTime now);

}  // namespace nl::cli
