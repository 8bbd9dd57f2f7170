#pragma once
// All that a node does for CSI, as a value owned by client::Node, which drives it (node_csi.cc).
// Runners and hooks only look at it.

#include "client/csi/plugin_calls.h"
#include "client/csi/plugin_table.h"
#include "client/csi/volume_mounts.h"

#include <cstdint>
#include <vector>

namespace nl::client {

struct CsiNode {
    VolumeMounts mounts;
    PluginTable plugins{};
    PluginCalls calls{};
    /// Not told yet.
    std::vector<CsiNews> news{};
    std::uint64_t last_call{};
    /// Something came in since the parts last went on.
    bool has_input{};
};

}  // namespace nl::client
