#include "agent/agent_mode.h"

#include "agent/config/server_settings.h"
#include "agent/peers/discovery.h"

namespace nl::agent {
namespace {

void add_server_addresses(ServerOptions& o, const AgentMode::ServerInputs& inputs) {
    for (const std::string& server : inputs.join) {
        if (is_discovery(server)) {
            o.discoveries.push_back(server);
        } else {
            o.join.push_back(
                with_default_port(server, port_of(inputs.config, &PortsConfig::rpc, kRpcPort))
            );
        }
    }
    o.listen = {inputs.addresses.rpc};
    if (inputs.addresses.serf != inputs.addresses.rpc || inputs.addresses.serf.ends_with(":0")) {
        o.listen.push_back(inputs.addresses.serf);
    }
    o.advertise = inputs.addresses.advertise_rpc;
    o.serf_port = static_cast<std::uint64_t>(port_in(inputs.addresses.advertise_serf));
}

/// Applies the `server` block of the configuration. Errors: InvalidArgument.
Result<void> add_server_block(ServerOptions& o, const Config& c, bool dev) {
    o.bootstrap_expect =
        static_cast<std::uint64_t>(c.server->bootstrap_expect.value_or(dev ? 1 : 0));
    if (c.server->root_key_rotation_threshold) {
        const auto threshold = parse_duration(*c.server->root_key_rotation_threshold);
        if (!threshold) {
            return fail(
                ErrorCode::InvalidArgument,
                "server.root_key_rotation_threshold: {}",
                threshold.error().message
            );
        }
        o.root_key_rotation_threshold = *threshold;
    }
    NL_TRY(o.images, image_settings(*c.server, c.client ? &*c.client : nullptr));
    o.gossip_key = c.server->encrypt.value_or("");
    NL_TRY(o.introduction, introduction_of(c));
    o.scheduler_config = first_scheduler_config(c);
    o.autopilot_config = first_autopilot_config(c);
    o.private_network = c.server->bootstrap_private_network.value_or(false);
    if (c.server->event_buffer_size.value_or(0) > 0) {
        o.events_kept = static_cast<std::size_t>(*c.server->event_buffer_size);
    }
    return {};
}

class StandardAgentMode final : public AgentMode {
public:
    bool requires_data_dir() const override { return true; }

    std::optional<OwnerRule> owners(const Config& config, bool dev) const override {
        return owner_rule(config, dev);
    }

    Result<Addresses> addresses(const Config& config, const HostInterfaces& host) const override {
        return resolve_addresses(config, host);
    }

    Result<void> configure_server(ServerOptions& o, const ServerInputs& inputs) const override {
        add_server_addresses(o, inputs);
        return add_server_block(o, inputs.config, inputs.dev);
    }

    std::vector<std::string> http_listen(const Addresses& resolved) const override {
        return resolved.http;
    }

    std::string http_advertise(const Addresses& resolved, const std::string& bound) const override {
        return with_bound_port(resolved.advertise_http, bound);
    }

    void add_to_view(api::AgentView& view) const override { view.stores_first_configs = true; }
};

}  // namespace

std::shared_ptr<const AgentMode> standard_agent_mode() {
    return std::make_shared<StandardAgentMode>();
}

}  // namespace nl::agent
