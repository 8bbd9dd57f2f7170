#pragma once
// The commands about admission policies; in the list of commands beside those of
// cli/cluster/enterprise.cc.

#include "cli/context.h"

#include <vector>

namespace nl::cli {

std::vector<Command> sentinel_commands();

}  // namespace nl::cli
