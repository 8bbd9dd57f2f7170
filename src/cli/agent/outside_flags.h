#pragma once
// The flags of `agent` about what stands beside it: Consul, Windows' event log. Each sets
// one key of the configuration.
#include "cli/context.h"

#include <vector>

namespace nl::cli {

std::vector<FlagSpec> outside_flags();
void read_outside_flags(const Context& context, agent::Config& config);

}  // namespace nl::cli
