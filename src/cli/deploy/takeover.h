#pragma once
// Keeps a deployment from taking over data that containers from outside the cluster still use.
// Nodes check that again at every start of a task.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Fails with the names of such containers and the command that stops them. `copied` maps the
/// job's volumes to the local paths that populate them.
Result<void> check_takeover(
    const Context& context, Api& api, const std::string& directory, Doc job, const StringMap& copied
);

}  // namespace nl::cli
