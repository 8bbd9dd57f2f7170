#include "agent/agent_view.h"

#include "agent/agent_main.h"
#include "agent/config/config_view.h"
#include "agent/config/server_settings.h"
#include "agent/config/ui_block.h"
#include "agent/config/value_options.h"
#include "client/node.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Returns the client settings with defaults applied.
Value::Map client_config_view(const ClientConfig& c, bool enabled) {
    const client::NodeOptions otherwise;
    const auto number = [](const OptInt& given, std::size_t fallback) {
        return given.value_or(static_cast<std::int64_t>(fallback));
    };
    return {
        {"Enabled", enabled},
        {"NodePool", c.node_pool.value_or("default")},
        {"MaxKillTimeout", to_string(c.max_kill_timeout.value_or(otherwise.max_kill_timeout))},
        {"GCMaxAllocs", number(c.gc_max_allocs, otherwise.gc_max_allocs)},
        {"GCParallelDestroys", number(c.gc_parallel_destroys, otherwise.gc_parallel_destroys)},
        {"GCDiskUsageThreshold",
         c.gc_disk_usage_threshold.value_or(otherwise.gc_disk_usage_threshold)},
        {"GCInodeUsageThreshold",
         c.gc_inode_usage_threshold.value_or(otherwise.gc_inode_usage_threshold)}
    };
}

template <class T>
void take(const std::optional<T>& from, T& to) {
    if (from) {
        to = *from;
    }
}

void add_client(api::AgentView& view, const ClientHost& client) {
    view.node_id = client.node_id();
    if (const std::string server = client.connected_to(); !server.empty()) {
        view.known_servers = {server};
    }
    view.client_connected = !client.connected_to().empty();
    const std::string why = client.problem().message;
    view.client_problem = view.client_connected ? ""
                          : why.empty()         ? "not connected to a server"
                                                : "not connected to a server: " + why;
    const std::vector<std::string> drivers = client.healthy_drivers();
    for (const char* wanted : {"docker", "exec", "raw_exec"}) {
        if (std::find(drivers.begin(), drivers.end(), wanted) != drivers.end()) {
            view.batch_queue_driver = wanted;
            break;
        }
    }
}

/// Returns the effective settings, including defaults.
Value::Map effective_settings(
    const Config& c, const AgentDecisions& decided, const api::AgentView& view
) {
    std::vector<std::string> http_hosts;
    for (const std::string& address : decided.addresses.http) {
        http_hosts.push_back(host_of(address));
    }
    return {
        {"Region", view.region},
        {"Datacenter", view.datacenter},
        {"NodeName", view.name},
        {"DataDir", decided.data_dir},
        {"LogLevel", c.log_level.value_or("INFO")},
        {"BindAddr", decided.addresses.bind},
        {"EnableDebug", view.enable_debug},
        {"DevMode", decided.dev},
        {"Ports",
         Value::Map{
             {"HTTP", port_of(c, &PortsConfig::http, kHttpPort)},
             {"RPC", port_of(c, &PortsConfig::rpc, kRpcPort)},
             {"Serf", port_of(c, &PortsConfig::serf, kSerfPort)}
         }},
        {"AdvertiseAddrs",
         Value::Map{
             {"HTTP", view.http_address},
             {"RPC", view.rpc_address},
             {"Serf", decided.addresses.advertise_serf}
         }},
        {"Addresses",
         Value::Map{
             {"HTTP", fmt::format("{}", fmt::join(http_hosts, " "))},
             {"RPC", host_of(decided.addresses.rpc)},
             {"Serf", host_of(decided.addresses.serf)}
         }},
        {"Server",
         Value::Map{
             {"Enabled", decided.server},
             // 0 means Nomad's default.
             {"JobTrackedVersions",
              view.job_tracked_versions == 0 ? std::int64_t{6}
                                             : static_cast<std::int64_t>(view.job_tracked_versions)}
         }},
        {"Client", client_config_view(c.client ? *c.client : ClientConfig{}, decided.client)},
        {"ACL", Value::Map{{"Enabled", view.acl_enabled}}},
        {"TLSConfig", Value::Map{{"EnableHTTP", decided.http_tls}, {"EnableRPC", decided.rpc_tls}}},
        {"Version",
         Value::Map{
             {"Version", kNomadVersion},
             {"VersionPrerelease", ""},
             {"VersionMetadata", ""},
             {"Revision", *revision() == '\0' ? kVersion : revision()},
             {"BuildDate", Value()}
         }}
    };
}

}  // namespace

std::shared_ptr<api::AgentView> agent_view(
    const Config& c, const AgentDecisions& decided, const ClientHost* client
) {
    auto view = std::make_shared<api::AgentView>();
    view->name = decided.name;
    view->region = c.region.value_or("global");
    view->datacenter = c.datacenter.value_or("dc1");
    view->server = decided.server;
    view->client = decided.client;
    view->version = kNomadVersion;
    view->own_version = kVersion;
    view->http_address = decided.http_address;
    view->rpc_address = decided.rpc_address;
    if (c.server && c.server->job_tracked_versions && *c.server->job_tracked_versions > 0) {
        view->job_tracked_versions = static_cast<std::uint32_t>(*c.server->job_tracked_versions);
    }
    view->acl_enabled = c.acl && c.acl->enabled.value_or(false);
    view->enable_debug = c.enable_debug.value_or(decided.dev);
    if (decided.server) {
        view->num_schedulers = static_cast<std::int64_t>(leader_options(c).workers);
        view->enabled_schedulers =
            c.server && !c.server->enabled_schedulers.empty()
                ? c.server->enabled_schedulers
                : std::vector<std::string>{"service", "batch", "system", "sysbatch", "_core"};
    }
    if (c.acl) {
        take(c.acl->token_min_expiration_ttl, view->acl_token_ttl_min);
        take(c.acl->token_max_expiration_ttl, view->acl_token_ttl_max);
    }
    if (c.server) {
        view->oidc_issuer = c.server->oidc_issuer.value_or("");
    }
    view->limits = server_limits(c);
    view->prometheus_metrics = flag_option(c.telemetry, "prometheus_metrics", true);
    view->ui = flag_option(c.ui, "enabled", true);
    // Checked with the rest of the configuration.
    view->ui_settings = ui_settings(c.ui).value_or(api::UiSettings{});
    if (client != nullptr) {
        add_client(*view, *client);
    }
    Value::Map shown = shown_config(c);
    for (auto& [name, value] : effective_settings(c, decided, *view)) {
        Value& said = shown[name];
        if (said.as_map() != nullptr && value.as_map() != nullptr) {
            value.as_map()->merge(*said.as_map());
        }
        said = std::move(value);
    }
    view->config = std::move(shown);
    return view;
}

}  // namespace nl::agent
