// Semantic validation of a parsed configuration.
#include "agent/config/config.h"
#include "agent/config/features/audit_settings.h"
#include "agent/config/features/autoscaler_settings.h"
#include "agent/config/features/consul_api_settings.h"
#include "agent/config/features/dns_settings.h"
#include "agent/config/features/log_forwarding_settings.h"
#include "agent/config/features/managed_settings.h"
#include "agent/config/features/publish_settings.h"
#include "agent/config/features/receiver_settings.h"
#include "agent/config/server_settings.h"
#include "agent/config/setting.h"
#include "agent/config/ui_block.h"
#include "agent/config/vault_config.h"

#include <algorithm>
#include <charconv>
#include <string_view>

namespace nl::agent {
namespace {

constexpr std::int64_t kPortMax = 65'535;
constexpr std::size_t kPoolNameMax = 128;

std::optional<std::int64_t> port_of(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    text = text.substr(0, text.find_last_not_of(' ') + 1);
    std::int64_t port = 0;
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), port);
    const bool whole = failed == std::errc{} && end == text.data() + text.size();
    return whole && port > 0 && port <= kPortMax ? std::optional(port) : std::nullopt;
}

/// Validates a port list such as "22,80,8500-8600".
Result<void> check_ports(std::string_view key, std::string_view text) {
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find(','));
        text.remove_prefix(std::min(part.size() + 1, text.size()));
        const std::size_t dash = part.find('-');
        const auto first = port_of(part.substr(0, dash));
        const auto last = dash == std::string_view::npos ? first : port_of(part.substr(dash + 1));
        if (!first || !last || *last < *first) {
            return fail(
                ErrorCode::InvalidArgument,
                "{}: \"{}\" is neither a port nor a range such as 8000-8100",
                key,
                part
            );
        }
    }
    return {};
}

Result<void> check_dynamic_ports(const ClientConfig& client) {
    const std::int64_t least = client.min_dynamic_port.value_or(20'000);
    const std::int64_t most = client.max_dynamic_port.value_or(32'000);
    if (least < 0 || most > kPortMax || least > most) {
        return fail(
            ErrorCode::InvalidArgument,
            "client.min_dynamic_port = {} and max_dynamic_port = {} do not form a valid port range",
            least,
            most
        );
    }
    return {};
}

/// Returns true if the key can be referenced as ${meta.a.b}.
bool is_meta_key(std::string_view key) {
    return !key.empty() && !key.starts_with('.') && !key.ends_with('.') &&
           key.find("..") == std::string_view::npos;
}

bool is_pool_name(std::string_view name) {
    return name.size() <= kPoolNameMax && std::ranges::all_of(name, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '-' || c == '_';
           });
}

Result<void> check_client(const ClientConfig& client, bool enabled) {
    NL_TRY_VOID(check_dynamic_ports(client));
    if (client.reserved) {
        NL_TRY_VOID(check_ports(
            "client.reserved.reserved_ports", client.reserved->reserved_ports.value_or("")
        ));
    }
    for (const auto& [name, network] : client.host_network) {
        NL_TRY_VOID(check_ports(
            fmt::format("client.host_network.{}.reserved_ports", name),
            network.reserved_ports.value_or("")
        ));
    }
    for (const auto& [name, volume] : client.host_volume) {
        if (volume.path.value_or("").empty()) {
            return fail(ErrorCode::InvalidArgument, "client.host_volume.{} has no path", name);
        }
    }
    const std::string pool = client.node_pool.value_or("");
    if (pool == "all" || !is_pool_name(pool)) {
        return fail(
            ErrorCode::InvalidArgument,
            "client.node_pool = \"{}\": {}",
            pool,
            pool == "all" ? "this built-in pool contains every node; choose another name"
                          : "the name must consist of at most 128 letters, digits, - and _"
        );
    }
    const std::string family = client.preferred_address_family.value_or("");
    if (!family.empty() && family != "ipv4" && family != "ipv6") {
        return fail(
            ErrorCode::InvalidArgument,
            "client.preferred_address_family = \"{}\": use ipv4 or ipv6",
            family
        );
    }
    const auto wrong = std::ranges::find_if(client.meta, [](const auto& item) {
        return !is_meta_key(item.first);
    });
    if (enabled && wrong != client.meta.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "client.meta: invalid key \"{}\": dots must separate non-empty segments",
            wrong->first
        );
    }
    return {};
}

/// Validates durations in free-form blocks, so that invalid ones do not silently become the
/// default.
Result<void> check_times(SettingTable table, const void* block, std::string_view prefix) {
    for (const Setting& setting : table) {
        if (setting.kind != SettingKind::FreeForm) {
            continue;
        }
        const ValueMap& given = *setting.field<ValueMap>(block);
        for (const Setting& one : setting.notes.keys) {
            const auto found = given.find(one.key);
            const std::string* text = found == given.end() ? nullptr : found->second.as_string();
            if (one.kind == SettingKind::Time && text != nullptr && !parse_duration(*text)) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "{}{}.{} = \"{}\" is not a duration such as \"30s\" or \"1h\"",
                    prefix,
                    setting.key,
                    one.key,
                    *text
                );
            }
        }
    }
    return {};
}

Result<void> check_blocks(const Config& config) {
    const auto inside = [](std::string_view key) {
        return find_setting(config_settings(), key)->inner.settings;
    };
    NL_TRY_VOID(check_times(config_settings(), &config, ""));
    if (config.server) {
        NL_TRY_VOID(check_times(inside("server"), config.server.get(), "server."));
    }
    if (config.client) {
        if (const auto at = config.client->options.find("artifact.node_credentials");
            at != config.client->options.end() && at->second != "true" && at->second != "false") {
            return fail(
                ErrorCode::InvalidArgument,
                "client.options: artifact.node_credentials must be true or false, got \"{}\"",
                at->second
            );
        }
        if (const auto& options = config.client->options; options.contains("outputs.patience")) {
            const std::string& text = options.at("outputs.patience");
            const auto timeout = parse_duration(text);
            if (!timeout || *timeout < Duration{}) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "client.options: outputs.patience = \"{}\" is not a duration such as \"30m\" "
                    "or \"2h\"",
                    text
                );
            }
        }
        NL_TRY_VOID(log_settings(config.client->logs));
        NL_TRY_VOID(dns_settings(config.client->dns));
        NL_TRY_VOID(publish_settings(config.client->publish));
        NL_TRY_VOID(check_times(inside("client"), config.client.get(), "client."));
    }
    return {};
}

}  // namespace

Result<void> check_config(const Config& config) {
    for (const OptText& level :
         {config.hardening, config.client ? config.client->hardening : OptText{}}) {
        if (level && *level != "strict" && *level != "standard") {
            return fail(
                ErrorCode::InvalidArgument,
                "hardening = \"{}\" is unknown: use \"standard\" (Nomad's rules) or \"strict\"",
                *level
            );
        }
    }
    const bool server = config.server && config.server->enabled.value_or(false);
    const bool client = config.client && config.client->enabled.value_or(false);
    if (!server && !client) {
        return fail(
            ErrorCode::InvalidArgument,
            "must specify either server, client or dev mode for the agent"
        );
    }
    if (server && config.server->bootstrap_expect.value_or(0) < 0) {
        return fail(ErrorCode::InvalidArgument, "server.bootstrap_expect must be at least 0");
    }
    if (server) {
        NL_TRY_VOID(check_server(*config.server));
    }
    NL_TRY_VOID(check_managed_tls(config));
    NL_TRY_VOID(check_vaults(config));
    NL_TRY_VOID(audit_settings(config));
    NL_TRY_VOID(consul_api_settings(config));
    NL_TRY_VOID(receiver_settings(config.notify));
    NL_TRY_VOID(autoscaler_settings(config.autoscaler));
    if (config.datacenter.value_or("").find('*') != std::string::npos) {
        return fail(
            ErrorCode::InvalidArgument,
            "datacenter = \"{}\" must not contain *, which jobs use as a wildcard",
            *config.datacenter
        );
    }
    NL_TRY_VOID(check_blocks(config));
    if (config.data_dir && !config.data_dir->empty() && !config.data_dir->starts_with('/')) {
        return fail(
            ErrorCode::InvalidArgument,
            "data_dir must be an absolute path, not \"{}\"",
            *config.data_dir
        );
    }
    if (config.client) {
        NL_TRY_VOID(check_client(*config.client, client));
    }
    if (config.ports) {
        for (const OptInt& port : {config.ports->http, config.ports->rpc, config.ports->serf}) {
            if (port && (*port < 0 || *port > 65535)) {
                return fail(
                    ErrorCode::InvalidArgument, "port {} must be between 0 and 65535", *port
                );
            }
        }
    }
    NL_TRY_VOID(ui_settings(config.ui));
    if (config.tls && !config.managed_tls &&
        (config.tls->http.value_or(false) || config.tls->rpc.value_or(false)) &&
        (!config.tls->cert_file || !config.tls->key_file)) {
        return fail(
            ErrorCode::InvalidArgument,
            "TLS is enabled, but tls.cert_file or tls.key_file is not set"
        );
    }
    return {};
}

}  // namespace nl::agent
