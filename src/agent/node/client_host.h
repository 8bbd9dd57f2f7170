#pragma once
// The client side of an agent: the node's core on its thread, its drivers, its files and local
// state, and its session to the servers. Owns them; stopping it leaves the tasks running, they
// belong to the supervisor.

#include "agent/config/config.h"
#include "agent/config/vault_config.h"
#include "agent/http/api_pump.h"
#include "agent/identity.h"
#include "api/metrics.h"
#include "io/grpc/tls_options.h"
#include "model/node_problems.h"

#include <atomic>
#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

class ClientHost {
public:
    struct Options {
        std::string name;
        std::string region{"global"};
        std::string datacenter{"dc1"};
        std::string http_address;
        std::string version;
        ClientConfig config;
        /// The whole configuration, as it was written.
        Config agent_config;
        Map<PluginConfig> plugins;
        /// The clusters that are enabled, and the rules for them.
        std::vector<VaultOptions> vaults;
        client::VaultSettings vault;
        /// `consul.version` and its like (agent/config/consul_config.h).
        StringMap consul_attributes;
        /// Absolute; holds client/ and alloc/ unless the configuration names others.
        std::string data_dir;
        /// The agent's configuration files and directories.
        std::vector<std::string> config_paths;
        /// A developer's own machine: artifacts may come from it.
        bool dev{false};
        /// acl { enabled }.
        bool acl{false};
        /// `hardening = "strict"`.
        bool strict{false};
        /// The cluster settings are new, so the agent can still return to ones that work.
        bool tries_settings{false};
        /// telemetry { publish_allocation_metrics }: measurements of every task.
        bool publish_allocation_metrics{false};
        /// With it, keys of metadata that become labels (empty: all); nothing: none do.
        std::optional<std::vector<std::string>> metadata_labels;
        /// RPC addresses of servers.
        std::vector<std::string> servers;
        std::optional<io::TlsOptions> tls;
        /// Serves a request as if a client had sent it. Any thread.
        std::function<void(api::Request, std::shared_ptr<ResponseSink>)> ask_api;
        /// Serves the API on a socket at this path, for tasks. Any thread, once.
        std::function<Result<void>(const std::string& path)> open_task_api;
        /// A session came up or went; any thread, must not block.
        std::function<void()> on_session_change;
        /// Returns the problems of the agent's other parts. Any thread, until stop(); may be null.
        std::function<std::vector<model::NodeProblem>()> agent_problems;
    };

    static Result<std::unique_ptr<ClientHost>> create(Options options);
    virtual ~ClientHost() = default;

    virtual Result<void> start() = 0;
    /// Stops every task, for an agent whose data goes with it. Returns when all have ended, or
    /// after `patience`.
    virtual void end_tasks(Duration patience) = 0;
    /// Waits for tasks that are told to end, and for those of allocations of which `is_unwanted`
    /// says that they will be. Returns when all have ended, after `patience`, or once `hurried`.
    virtual void finish_stops(
        const std::function<bool(const Uuid& alloc)>& is_unwanted,
        Duration patience,
        const std::function<bool()>& hurried
    ) = 0;
    /// Does what client { drain_on_shutdown } asks for, if anything, and waits for the tasks that
    /// are told to end. `hurried` tells when nobody wants to wait any longer.
    virtual void drain(const std::function<bool()>& hurried) = 0;
    /// If the machine is shutting down, tells the servers so that they start spares, and makes stop()
    /// send tasks their kill signals.
    virtual void prepare_for_shutdown() = 0;
    /// Ends the session and the threads; tasks run on, and where there are none the node's helper
    /// processes end too.
    virtual void stop() = 0;

    virtual Uuid node_id() const = 0;
    virtual Uuid node_secret() const = 0;
    /// The server of the session that is up; empty for none.
    virtual std::string connected_to() const = 0;
    /// Why there is none. Its message is empty while one is up or nothing was tried.
    virtual Error problem() const = 0;
    virtual void set_servers(std::vector<std::string> servers) = 0;
    /// The `vault` blocks of a configuration that was read again. May wait for requests under way.
    virtual void set_vaults(std::vector<VaultOptions> vaults, client::VaultSettings settings) = 0;
    /// client { logs } of a configuration that was read again.
    virtual void set_logs(const ValueMap& logs) = 0;
    /// How the node stands with the servers, in the words of Nomad's `agent-info`.
    virtual StringMap figures() const = 0;
    /// Adds this node's measurements.
    virtual void add_metrics(api::Metrics& metrics) const = 0;
    /// Drivers that are healthy here, for the batch queue's choice.
    virtual std::vector<std::string> healthy_drivers() const = 0;
};

}  // namespace nl::agent
