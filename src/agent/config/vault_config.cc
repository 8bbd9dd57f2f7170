#include "agent/config/vault_config.h"

#include "agent/config/value_options.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr const char* kUsualAddress = "https://vault.service.consul:8200";
constexpr const char* kUsualLoginPath = "jwt-nomad";

std::string or_else(std::string text, const char* otherwise) {
    return text.empty() ? otherwise : std::move(text);
}

/// A block within a free-form one, however it is held.
ValueMap inner_block(const ValueMap& block, std::string_view key) {
    const auto at = block.find(key);
    if (at == block.end()) {
        return {};
    }
    const Value* held = &at->second;
    if (const Value::List* list = held->as_list(); list != nullptr && !list->empty()) {
        held = &list->front();
    }
    ValueMap out;
    if (const Value::Map* map = held->as_map()) {
        for (const auto& [name, value] : *map) {
            out.insert_or_assign(name, value);
        }
    }
    return out;
}

std::string login_path(const ValueMap& block) {
    std::string path = or_else(text_option(block, "jwt_auth_backend_path"), kUsualLoginPath);
    // Vault shows its mounts with a slash, and so they are copied.
    while (path.ends_with('/')) {
        path.pop_back();
    }
    return path;
}

}  // namespace

std::vector<VaultOptions> enabled_vaults(const Config& config) {
    std::vector<VaultOptions> out;
    for (const auto& [name, block] : config.vault) {
        if (!flag_option(block, "enabled", false)) {
            continue;
        }
        std::string address = or_else(text_option(block, "address"), kUsualAddress);
        while (address.ends_with('/')) {
            address.pop_back();
        }
        out.push_back(
            {.name = name,
             .address = std::move(address),
             .namespace_ = text_option(block, "namespace"),
             .ca_file = text_option(block, "ca_file"),
             .ca_path = text_option(block, "ca_path"),
             .cert_file = text_option(block, "cert_file"),
             .key_file = text_option(block, "key_file"),
             .tls_server_name = text_option(block, "tls_server_name"),
             .tls_skip_verify = flag_option(block, "tls_skip_verify", false)}
        );
    }
    return out;
}

client::VaultSettings vault_settings(const Config& config) {
    client::VaultSettings out;
    for (const VaultOptions& one : enabled_vaults(config)) {
        const ValueMap& block = config.vault.at(one.name);
        out.clusters.emplace(
            one.name,
            client::VaultCluster{
                .login_path = login_path(block),
                .role = text_option(block, "create_from_role"),
                .namespace_ = one.namespace_
            }
        );
    }
    if (!config.client) {
        return out;
    }
    const ValueMap& rules = config.client->template_;
    const ValueMap retry = inner_block(rules, "vault_retry");
    out.attempts = number_option(retry, "attempts", out.attempts);
    out.backoff = time_option(retry, "backoff", out.backoff);
    out.backoff_max = time_option(retry, "max_backoff", out.backoff_max);
    out.default_lease = time_option(rules, "vault_default_lease_duration", out.default_lease);
    return out;
}

Result<void> check_vaults(const Config& config) {
    for (const VaultOptions& one : enabled_vaults(config)) {
        if (!one.address.starts_with("http://") && !one.address.starts_with("https://")) {
            return fail(
                ErrorCode::InvalidArgument,
                "vault \"{}\": the address \"{}\" must begin with http:// or https://",
                one.name,
                one.address
            );
        }
        if (one.cert_file.empty() != one.key_file.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "vault \"{}\": cert_file and key_file are set together or not at all",
                one.name
            );
        }
    }
    return {};
}

Value::List shown_vaults(const Config& config) {
    Value::List out;
    for (const auto& [name, block] : config.vault) {
        Value identity;
        if (block.contains("default_identity")) {
            const ValueMap given = inner_block(block, "default_identity");
            Value::List audience;
            for (std::string& one :
                 list_option(given, "aud").value_or(std::vector<std::string>())) {
                audience.emplace_back(std::move(one));
            }
            Value::Map claims;
            for (const auto& [key, value] : inner_block(given, "extra_claims")) {
                claims.emplace(key, value);
            }
            identity = Value::Map{
                {"Audience", std::move(audience)},
                {"Env", flag_option(given, "env", false)},
                {"File", flag_option(given, "file", false)},
                {"Filepath", text_option(given, "filepath")},
                {"TTL", time_option(given, "ttl", {}).ns},
                {"ExtraClaims", std::move(claims)}
            };
        }
        Value::Map shown{
            {"Name", name},
            {"Enabled", flag_option(block, "enabled", false)},
            {"Addr", or_else(text_option(block, "address"), kUsualAddress)},
            {"Namespace", text_option(block, "namespace")},
            {"Role", text_option(block, "create_from_role")},
            {"JWTAuthBackendPath", login_path(block)},
            {"TLSCaFile", text_option(block, "ca_file")},
            {"TLSCaPath", text_option(block, "ca_path")},
            {"TLSCertFile", text_option(block, "cert_file")},
            {"TLSKeyFile", text_option(block, "key_file")},
            {"TLSServerName", text_option(block, "tls_server_name")},
            {"TLSSkipVerify", flag_option(block, "tls_skip_verify", false)},
            {"DefaultIdentity", std::move(identity)}
        };
        out.emplace_back(std::move(shown));
    }
    return out;
}

}  // namespace nl::agent
