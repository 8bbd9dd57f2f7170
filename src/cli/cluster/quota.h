#pragma once
// The commands about quotas; in the list of commands beside those of cli/cluster/enterprise.cc.

#include "cli/context.h"

#include <vector>

namespace nl::cli {

std::vector<Command> quota_commands();

}  // namespace nl::cli
