#pragma once
// Settings of Nomad that an agent accepts, so that a configuration can be taken along, and that
// change nothing here. Whoever sets one that asks for something is told at the start.

#include "agent/config/config.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

struct UnusedSetting {
    /// "server.redundancy_zone"; a block stands for all that is in it.
    std::string_view key;
    /// Why it changes nothing; "" where that is no loss.
    std::string_view why;
};
std::span<const UnusedSetting> unused_settings();

/// "server.redundancy_zone has no effect: ..." for each that the configuration sets.
std::vector<std::string> unused_in(const Config& config);

}  // namespace nl::agent
