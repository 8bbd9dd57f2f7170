#pragma once
// The differences between the two commands that start an agent: Nomad's `agent`, and the batch
// queue's `server` (agent/batch_queue/batch_queue_mode.h). Implementations are immutable, so any
// thread may call them.

#include "agent/config/addresses/addresses.h"
#include "agent/config/config.h"
#include "agent/config/server_options.h"
#include "api/context.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class AgentMode {
public:
    struct ServerInputs {
        const Config& config;
        const Addresses& addresses;
        /// The join targets from the configuration, as returned by servers_to_join().
        const std::vector<std::string>& join;
        bool dev;
    };

    virtual ~AgentMode() = default;

    /// Returns whether `data_dir` must be set when -dev is not used.
    virtual bool requires_data_dir() const = 0;
    /// Returns the accounts to which the agent is limited, or nothing if it is not.
    virtual std::optional<OwnerRule> owners(const Config& config, bool dev) const = 0;
    /// Resolves the agent's addresses. Errors: InvalidArgument.
    virtual Result<Addresses> addresses(const Config& config, const HostInterfaces& host) const = 0;
    /// Sets the server's addresses and how it forms a cluster. Errors: InvalidArgument.
    virtual Result<void> configure_server(ServerOptions& o, const ServerInputs& inputs) const = 0;
    /// Returns the addresses on which to serve HTTP. An empty list disables HTTP.
    virtual std::vector<std::string> http_listen(const Addresses& resolved) const = 0;
    /// Returns the HTTP address to advertise, given the address of the first listener.
    virtual std::string http_advertise(const Addresses& resolved, const std::string& bound)
        const = 0;
    /// Adds the mode's own settings to the API's view of the agent.
    virtual void add_to_view(api::AgentView& view) const = 0;
};

/// Returns the mode of the `agent` command, which takes all settings from the configuration.
std::shared_ptr<const AgentMode> standard_agent_mode();

}  // namespace nl::agent
