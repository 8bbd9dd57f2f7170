#pragma once
// Who this node is and where it keeps what, and its configuration as the node's core and the
// fingerprints take it. A value: filled before any part is opened, then read by any thread.

#include "agent/identity.h"
#include "agent/node/client_host.h"
#include "client/node.h"
#include "drivers/fingerprint/host.h"

#include <string>
#include <string_view>

namespace nl::agent {

inline constexpr std::string_view kDefaultBridgeSubnet = "172.26.64.0/20";

struct NodeSetup {
    ClientHost::Options options;
    NodeIdentity identity;
    std::string state_dir;
    std::string alloc_dir;
    /// The machine was started again since an agent last ran here.
    bool rebooted{false};
};

/// Whether the machine was started again since this was last asked of the directory.
bool was_rebooted(const std::string& state_dir);

drivers::HostOptions host_options(const NodeSetup& setup);
/// Without what other parts know: drivers, dynamic host volumes. `loaded` is the local state.
client::NodeOptions node_options(const NodeSetup& setup, const env::BlobsLoaded& loaded);

}  // namespace nl::agent
