#pragma once
// Settings of Nomad that an agent accepts, so that a configuration can be taken along, and that
// change nothing here (`no_effect` in settings.def). Whoever sets one that asks for something is
// told at the start.

#include "agent/config/config.h"

#include <string>
#include <vector>

namespace nl::agent {

/// "server.redundancy_zone has no effect: ..." for each that the configuration sets.
std::vector<std::string> unused_in(const Config& config);

}  // namespace nl::agent
