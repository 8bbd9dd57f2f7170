#include "agent/config/unused_settings.h"

#include "agent/config/known_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>

namespace nl::agent {
namespace {

constexpr std::string_view kAlwaysAsked =
    "servers are asked to let this one in again and again until they do";
constexpr std::string_view kOwnLog = "the log is compacted when it has grown as large as the state";
constexpr std::string_view kNoCsi = "CSI plugins are not run";
constexpr std::string_view kNotPaid = "it belongs to a paid edition of Nomad, and is not here";

constexpr std::string_view kOwnIdentity = "tasks log in to Vault with their own identities";
constexpr std::string_view kOwnDownloads = "the agent downloads, and checks where it writes";
constexpr std::string_view kSinks = "metrics are sent to statsd_address and datadog_address";
constexpr std::string_view kTotals = "/v1/metrics tells totals since the start";

constexpr UnusedSetting kUnused[] = {
    {"server.data_dir", "the agent's data_dir holds the server's data too"},
    {"server.raft_protocol", ""},
    {"server.raft_snapshot_threshold", kOwnLog},
    {"server.raft_snapshot_interval", kOwnLog},
    {"server.raft_trailing_logs", kOwnLog},
    {"server.retry_interval", kAlwaysAsked},
    {"server.retry_max", kAlwaysAsked},
    {"server.server_join.retry_interval", kAlwaysAsked},
    {"server.server_join.retry_max", kAlwaysAsked},
    {"server.csi_volume_claim_gc_threshold", kNoCsi},
    {"server.csi_plugin_gc_threshold", kNoCsi},
    {"server.non_voting_server", kNotPaid},
    {"server.redundancy_zone", kNotPaid},
    {"server.upgrade_version", kNotPaid},
    {"server.rejoin_after_leave", "a server that left is let in again when it comes back"},
    {"server.csi_volume_claim_gc_interval", kNoCsi},
    {"server.license_path", "everything is here without a licence"},
    {"server.non_production", ""},
    {"server.protocol_version", ""},
    {"server.plan_apply_pipeline", "plans are always checked and written side by side"},
    {"server.deploy_query_rate_limit", "deployments are followed without queries"},
    {"server.start_timeout", "a server is up before it has read its keys"},
    {"server.raft_logstore", kOwnLog},
    {"server.raft_boltdb", kOwnLog},
    {"server.root_key_gc_threshold", "keys that nothing uses go with the next rotation"},
    {"server.root_key_gc_interval", "keys that nothing uses go with the next rotation"},
    {"client.server_join.retry_interval", kAlwaysAsked},
    {"client.server_join.retry_max", kAlwaysAsked},
    {"client.alloc_mounts_dir", "tasks with a root of their own are mounted below alloc_dir"},
    {"client.preferred_address_family", "the address is that of network_interface"},
    {"client.stats", ""},
    {"client.log_file", ""},
    {"server.log_file", ""},
    {"client.client_min_port", ""},
    {"client.client_max_port", ""},
    {"client.cpu_disable_dmidecode", ""},
    {"client.no_host_uuid", "a node's id is made by chance and kept"},
    {"client.gc_volumes_on_node_gc", "volumes of a node that is gone are an operator's to delete"},
    {"client.bind_wildcard_default_host_network", "ports are bound to the node's address"},
    {"client.users", "no driver here makes users"},
    {"client.artifact.disable_artifact_inspection", "archives are always inspected"},
    {"client.artifact.disable_filesystem_isolation", kOwnDownloads},
    {"client.artifact.filesystem_isolation_extra_paths", kOwnDownloads},
    {"acl.token_ttl", ""},
    {"acl.policy_ttl", ""},
    {"acl.role_ttl", ""},
    {"tls.rpc_upgrade_mode", "a listener speaks TLS or it does not"},
    {"tls.tls_prefer_server_cipher_suites", ""},
    {"limits.rpc_handshake_timeout", "gRPC has its own"},
    {"limits.rpc_max_conns_per_client", "servers and nodes hold one connection each"},
    {"log_include_location", "lines name the part of the program instead"},
    {"disable_update_check", ""},
    {"disable_anonymous_signature", ""},
    {"rejoin_after_leave", "a server that left is let in again when it comes back"},
    {"plugin_dir", "the drivers are part of the program"},
    {"autopilot.enable_redundancy_zones", kNotPaid},
    {"autopilot.disable_upgrade_migration", kNotPaid},
    {"autopilot.enable_custom_upgrades", kNotPaid},
    {"consul",
     "services of provider consul wait for a node with Consul; without this block the built-in "
     "catalogue serves them"},
    {"vault.token", kOwnIdentity},
    {"vault.allow_unauthenticated", kOwnIdentity},
    {"vault.task_token_ttl", "the role in Vault says how long a token lives"},
    {"vault.use_identity", ""},
    {"vault.connection_retry_interval", "a Vault that is away is looked for every 15 seconds"},
    {"keyring", "root keys are kept wrapped for each server, without a key service"},
    {"rpc", "connections between agents have fixed times"},
    {"telemetry.statsite_address", kSinks},
    {"telemetry.circonus_api_token", kSinks},
    {"telemetry.circonus_submission_url", kSinks},
    {"telemetry.circonus_api_app", ""},
    {"telemetry.circonus_api_url", ""},
    {"telemetry.circonus_submission_interval", ""},
    {"telemetry.circonus_check_id", ""},
    {"telemetry.circonus_check_force_metric_activation", ""},
    {"telemetry.circonus_check_instance_id", ""},
    {"telemetry.circonus_check_search_tag", ""},
    {"telemetry.circonus_check_tags", ""},
    {"telemetry.circonus_check_display_name", ""},
    {"telemetry.circonus_broker_id", ""},
    {"telemetry.circonus_broker_select_tag", ""},
    {"telemetry.in_memory_collection_interval", kTotals},
    {"telemetry.in_memory_retention_period", kTotals},
    {"telemetry.disable_rpc_rate_metrics_labels", ""},
    {"telemetry.disable_tagged_metrics", ""},
    {"telemetry.backwards_compatible_metrics", ""},
    {"sentinel", "admission policies have the imports that the manual names, and no others"},
    {"reporting", ""},
    {"eventlog", "it is for Windows"},
};

class Finder {
public:
    template <class T>
    void look(const T& object, const std::string& prefix) {
        visit_fields(object, [&](FieldInfo info, const auto& field) {
            std::string_view name = info.name;
            while (name.ends_with('_')) {
                name.remove_suffix(1);
            }
            const std::string path = prefix + std::string(name);
            if (!is_set(field)) {
                return;
            }
            tell(path);
            if constexpr (std::is_same_v<std::remove_cvref_t<decltype(field)>, ValueMap>) {
                tell_keys(field, path);
            }
            if constexpr (std::is_same_v<std::remove_cvref_t<decltype(field)>, Map<ValueMap>>) {
                for (const auto& [block_name, block] : field) {
                    tell_keys(block, path);
                }
            }
            if constexpr (kIsBox<std::remove_cvref_t<decltype(field)>>) {
                look(*field, path + ".");
            }
        });
    }

    std::vector<std::string> lines;

private:
    void tell_keys(const ValueMap& block, const std::string& path) {
        const std::span<const std::string_view> known = known_keys(path);
        for (const auto& [key, value] : block) {
            tell(path + "." + key);
            if (!known.empty() && std::ranges::find(known, key) == known.end()) {
                lines.push_back(
                    fmt::format("{}.{} has no effect: there is no such setting", path, key)
                );
            }
        }
    }
    void tell(const std::string& path) {
        const auto known = std::ranges::find(kUnused, path, &UnusedSetting::key);
        if (known != std::end(kUnused) && !known->why.empty()) {
            lines.push_back(fmt::format("{} has no effect: {}", path, known->why));
        }
    }
    template <class T>
    static bool is_set(const T& field) {
        if constexpr (requires { field.has_value(); }) {
            return field.has_value();
        } else if constexpr (requires { field.empty(); }) {
            return !field.empty();
        } else {
            return static_cast<bool>(field);
        }
    }
};

}  // namespace

std::span<const UnusedSetting> unused_settings() {
    return kUnused;
}

std::vector<std::string> unused_in(const Config& config) {
    Finder finder;
    finder.look(config, "");
    return std::move(finder.lines);
}

}  // namespace nl::agent
