#include "agent/config/config_view.h"

#include "agent/config/config_frame.h"
#include "agent/config/ui_block.h"
#include "agent/config/value_options.h"
#include "agent/config/vault_config.h"
#include "base/check.h"
#include "wire/names.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kRedacted = "<redacted>";

/// Where Nomad's struct has another name than its configuration file.
constexpr std::array<std::pair<std::string_view, std::string_view>, 21> kNames{{
    {"name", "NodeName"},
    {"tls", "TLSConfig"},
    {"http_api_response_headers", "HTTPAPIResponseHeaders"},
    {"leave_on_interrupt", "LeaveOnInt"},
    {"leave_on_terminate", "LeaveOnTerm"},
    {"encrypt", "EncryptKey"},
    {"retry_max", "RetryMaxAttempts"},
    {"cpu_total_compute", "CpuCompute"},
    {"memory_total_mb", "MemoryMB"},
    {"disk_total_mb", "DiskTotalMB"},
    {"disk_free_mb", "DiskFreeMB"},
    {"https_handshake_timeout", "HTTPSHandshakeTimeout"},
    {"verify_https_client", "VerifyHTTPSClient"},
    {"no_host_uuid", "NoHostUUID"},
    {"max_heartbeats_per_second", "MaxHeartbeatsPerSecond"},
    {"memory", "MemoryMB"},
    {"disk", "DiskMB"},
    {"log_json", "LogJson"},
    {"cpu_disable_dmidecode", "CpuDisableDmidecode"},
    {"deploy_query_rate_limit", "DeploymentQueryRateLimit"},
    {"drain_on_shutdown", "Drain"},
}};

std::string name_of(std::string_view field) {
    const auto known = std::ranges::find(kNames, field, &decltype(kNames)::value_type::first);
    return known != kNames.end() ? std::string(known->second) : wire::json_name("", field);
}

/// Nomad keeps these as the text of the file.
bool is_text_of_time(std::string_view field) {
    return field.ends_with("_gc_threshold") || field == "job_gc_interval" ||
           field == "max_kill_timeout";
}

template <class T>
Value::Map shown_fields(const T& object);

/// Nothing for what is not said, nor for free-form blocks: they may hold tokens.
template <class T>
std::optional<Value> shown(std::string_view name, const T& field) {
    if constexpr (std::is_same_v<T, OptText>) {
        const bool secret =
            name == "encrypt" || name == "replication_token" || name == "intro_token";
        return field ? std::optional(Value(secret ? std::string(kRedacted) : *field))
                     : std::nullopt;
    } else if constexpr (std::is_same_v<T, OptTime>) {
        if (!field) {
            return {};
        }
        return is_text_of_time(name) ? Value(to_string(*field)) : Value(field->ns);
    } else if constexpr (std::is_same_v<T, OptInt> || std::is_same_v<T, OptBool> ||
                         std::is_same_v<T, std::optional<double>>) {
        return field ? std::optional(Value(*field)) : std::nullopt;
    } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
        return field.empty() ? Value() : Value(Value::List(field.begin(), field.end()));
    } else if constexpr (std::is_same_v<T, StringMap>) {
        return Value(Value::Map(field.begin(), field.end()));
    } else if constexpr (kIsBox<T>) {
        return field ? Value(shown_fields(*field)) : Value();
    } else {
        return {};
    }
}

template <class T>
Value::Map shown_fields(const T& object) {
    Value::Map out;
    visit_fields(object, [&](FieldInfo info, const auto& field) {
        if (auto value = shown(info.name, field)) {
            out.insert_or_assign(name_of(info.name), std::move(*value));
        }
    });
    return out;
}

/// What holds where a configuration says nothing. Clients look into these blocks without asking
/// whether they are there.
Config defaults() {
    Config out;
    out.syslog_facility = "LOCAL0";
    out.tls.ensure();
    AclConfig& acl = out.acl.ensure();
    acl.token_ttl = acl.policy_ttl = acl.role_ttl = seconds(30);
    LimitsConfig& limits = out.limits.ensure();
    limits.https_handshake_timeout = "10s";
    limits.http_max_conns_per_client = 100;
    limits.rpc_handshake_timeout = "5s";
    limits.rpc_max_conns_per_client = 100;
    ServerConfig& server = out.server.ensure();
    server.enable_event_broker = true;
    server.event_buffer_size = 1024;
    server.job_max_source_size = "1M";
    server.raft_protocol = 3;
    ClientConfig& client = out.client.ensure();
    client.min_dynamic_port = 20'000;
    client.max_dynamic_port = 32'000;
    client.gc_interval = minutes(1);
    client.cni_config_dir = "/opt/cni/config";
    client.no_host_uuid = true;
    client.nomad_service_discovery = true;
    client.reserved.ensure();
    return out;
}

Value::Map shown_telemetry(const ValueMap& telemetry) {
    return {
        {"CollectionInterval",
         telemetry.contains("collection_interval") ? text_option(telemetry, "collection_interval")
                                                   : "1s"},
        {"DataDogAddr", text_option(telemetry, "datadog_address")},
        {"DisableHostname", flag_option(telemetry, "disable_hostname", false)},
        {"PrometheusMetrics", flag_option(telemetry, "prometheus_metrics", true)},
        {"PublishAllocationMetrics", flag_option(telemetry, "publish_allocation_metrics", false)},
        {"PublishNodeMetrics", flag_option(telemetry, "publish_node_metrics", false)},
        {"StatsdAddr", text_option(telemetry, "statsd_address")},
        {"StatsiteAddr", text_option(telemetry, "statsite_address")},
        {"UseNodeName", flag_option(telemetry, "use_node_name", false)}
    };
}

/// What is said, over what holds otherwise.
void lay_over(Value::Map& under, Value::Map over) {
    for (auto& [name, value] : over) {
        Value& known = under[name];
        if (known.as_map() != nullptr && value.as_map() != nullptr) {
            lay_over(*known.as_map(), std::move(*value.as_map()));
        } else if (!value.is_null()) {
            known = std::move(value);
        }
    }
}

Value::List shown_host_volumes(const Map<HostVolumeConfig>& volumes) {
    Value::List out;
    for (const auto& [name, volume] : volumes) {
        out.emplace_back(Value::Map{
            {"ID", ""},
            {"Name", name},
            {"Path", volume.path.value_or("")},
            {"ReadOnly", volume.read_only.value_or(false)}
        });
    }
    return out;
}

}  // namespace

Value::Map shown_config(const Config& config) {
    auto frame = wire::parse_json(kConfigFrame);
    NL_ASSERT(frame && frame->as_map() != nullptr);
    Value::Map out = std::move(*frame->as_map());
    lay_over(out, shown_fields(merge(defaults(), config)));
    if (config.client && !config.client->host_volume.empty()) {
        (*out["Client"].as_map())["HostVolumes"] = shown_host_volumes(config.client->host_volume);
    }
    // Told as AdvertiseAddrs, EnableHTTP and EnableRPC.
    out.erase("Advertise");
    for (const char* name : {"HTTP", "RPC"}) {
        out["TLSConfig"].as_map()->erase(name);
    }
    // Both are always there. A Consul that is named is never spoken to, but what it means for
    // services counts (api/jobs/job_intake.cc).
    lay_over(*out["Telemetry"].as_map(), shown_telemetry(config.telemetry));
    out["UI"] = shown_ui(config.ui);
    out["Consuls"] = Value::List{};
    if (!config.consul.empty()) {
        out["Consuls"].as_list()->push_back(Value::Map{{"Name", "default"}});
    }
    out["Vaults"] = shown_vaults(config);
    return out;
}

}  // namespace nl::agent
