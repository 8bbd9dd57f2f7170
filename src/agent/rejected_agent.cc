#include "agent/rejected_agent.h"

#include "agent/config/node_state_directory.h"
#include "drivers/overlay/router.h"
#include "io/files.h"
#include "io/log.h"

#include <limits>

namespace nl::agent {
namespace {

/// Covers the default limit of `kill_timeout`, and a `shutdown_delay`.
constexpr Duration kRejectedTasksTimeout = minutes(2);

void remove_tunnel(const std::string& state_dir) {
    const std::string network = state_dir + "/private-network";
    if (!io::exists(network)) {
        return;
    }
    // This is a cache of the servers' records, from which the node would rebuild the tunnel.
    static_cast<void>(io::remove_file(network + "/directory"));
    if (const auto removed = drivers::Router::remove(); !removed) {
        io::log_warn("network", "failed to remove the tunnel: {}", removed.error().message);
    }
}

}  // namespace

Result<void> shut_down_rejected_node(Agent::Options options) {
    Config& config = options.config;
    if (!config.client || !config.client->enabled.value_or(false)) {
        return {};
    }
    ClientConfig& client = *config.client;
    remove_tunnel(node_state_directory(client, config.data_dir.value_or("")));
    // Only a node can stop its tasks, so one is started that has nothing else to do.
    config.server = {};
    config.managed_tls = {};
    config.consul_api = {};
    client.servers.clear();
    client.server_join = {};
    client.publish = {};
    // Garbage collection would delete the disks of the stopped allocations.
    client.gc_max_allocs = std::numeric_limits<std::int32_t>::max();
    client.gc_disk_usage_threshold = client.gc_inode_usage_threshold = 100;
    NL_TRY(const auto agent, Agent::start(std::move(options)));
    agent->end_tasks(kRejectedTasksTimeout);
    return {};
}

}  // namespace nl::agent
