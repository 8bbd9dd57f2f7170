#pragma once
// The node's identity, directories and options. They are set before any component opens, and are
// read-only afterwards.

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
    /// The host has rebooted since the servers last sent this node its allocations.
    bool rebooted{false};
};

/// Stores the host's boot ID in the directory.
void record_boot(const std::string& state_dir);
/// Returns true if the host has rebooted since record_boot(), or since the first call.
bool was_rebooted(const std::string& state_dir);

drivers::HostOptions host_options(const NodeSetup& setup);
/// Builds the options, excluding drivers and dynamic host volumes. `loaded` is the local state.
client::NodeOptions node_options(const NodeSetup& setup, const env::BlobsLoaded& loaded);

}  // namespace nl::agent
