#pragma once
// The agent as its API shows it (`GET /v1/agent/self` and what routes ask of it): the
// configuration, completed by what the agent decided and found out.

#include "agent/config/addresses/addresses.h"
#include "agent/config/config.h"
#include "agent/node/client_host.h"
#include "api/context.h"

#include <memory>
#include <string>

namespace nl::agent {

/// What the configuration alone does not say.
struct AgentDecisions {
    std::string name;
    std::string data_dir;
    bool dev{false};
    bool server{false};
    bool client{false};
    bool http_tls{false};
    bool rpc_tls{false};
    std::string http_address;
    std::string rpc_address;
    Addresses addresses;
};

/// Without the zones, the start, the machine's data and the statistics, which are the caller's to
/// add. `client` is null on an agent without one.
std::shared_ptr<api::AgentView> agent_view(
    const Config& config, const AgentDecisions& decided, const ClientHost* client
);

}  // namespace nl::agent
