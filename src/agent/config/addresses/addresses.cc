#include "agent/config/addresses/addresses.h"

#include "agent/config/addresses/address_template.h"
#include "agent/config/addresses/reachable.h"
#include "drivers/overlay/host_survey.h"

#include <algorithm>

namespace nl::agent {
namespace {

constexpr const char* kLoopback = "127.0.0.1";
constexpr const char* kEverywhere = "0.0.0.0";

std::vector<std::string> words(const std::string& text) {
    std::vector<std::string> out;
    for (std::size_t from = 0; from < text.size();) {
        const std::size_t end = std::min(text.find_first_of(" \t\r\n", from), text.size());
        const std::string word = text.substr(from, end - from);
        if (!word.empty() && std::ranges::find(out, word) == out.end()) {
            out.push_back(word);
        }
        from = end + 1;
    }
    return out;
}

std::string without_brackets(const std::string& host) {
    return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

std::string known_addresses(const HostInterfaces& host) {
    std::string out;
    for (const InterfaceAddress& address : host.addresses) {
        out += fmt::format(
            "{}{} {}", out.empty() ? "" : ", ", address.interface, ip_text(address.bytes)
        );
    }
    return out.empty() ? "none" : out;
}

bool is_loopback_host(const std::string& address) {
    const std::string host = host_of(address);
    return host == "localhost" || is_loopback_ip(host) || address.starts_with("unix://");
}

class Resolver {
public:
    Resolver(const Config& config, const HostInterfaces& host) : config_(config), host_(host) {}

    Result<Addresses> resolve() {
        NL_TRY(const std::string bind, one("bind_addr", config_.bind_addr));
        const bool cluster = bind.empty() && faces_network();
        out_.bind = bind.empty() ? kLoopback : without_brackets(bind);
        const auto given = [&](OptText AddressesConfig::* member) {
            return config_.addresses ? (*config_.addresses).*member : OptText{};
        };
        const std::int64_t http = port_of(config_, &PortsConfig::http, kHttpPort);
        const std::int64_t rpc = port_of(config_, &PortsConfig::rpc, kRpcPort);
        const std::int64_t serf = port_of(config_, &PortsConfig::serf, kSerfPort);

        NL_TRY(
            std::vector<std::string> listens,
            several("addresses.http", given(&AddressesConfig::http))
        );
        if (listens.empty()) {
            listens.push_back(out_.bind);
        }
        for (const std::string& address : listens) {
            out_.http.push_back(with_default_port(address, http));
        }
        const std::string between = cluster ? kEverywhere : out_.bind;
        NL_TRY(const std::string rpc_host, one("addresses.rpc", given(&AddressesConfig::rpc)));
        out_.rpc = with_default_port(rpc_host.empty() ? between : rpc_host, rpc);
        NL_TRY(const std::string serf_host, one("addresses.serf", given(&AddressesConfig::serf)));
        out_.serf = with_default_port(serf_host.empty() ? between : serf_host, serf);

        NL_TRY(
            out_.advertise_http, advertised("http", &AddressesConfig::http, out_.http.front(), http)
        );
        NL_TRY(out_.advertise_rpc, advertised("rpc", &AddressesConfig::rpc, out_.rpc, rpc));
        NL_TRY(out_.advertise_serf, advertised("serf", &AddressesConfig::serf, out_.serf, serf));
        if (cluster) {
            out_.warnings.emplace_back(
                "bind_addr is not set: the HTTP API listens on loopback only, and the RPC port "
                "listens on all addresses because the configuration refers to other machines; set "
                "bind_addr to override this"
            );
        }
        warn();
        return std::move(out_);
    }

    /// Returns "" if unset. Fails unless a template yields exactly one address.
    Result<std::string> one(const char* setting, const OptText& text) const {
        NL_TRY(const std::vector<std::string> found, several(setting, text));
        if (found.size() > 1) {
            return fail(
                ErrorCode::InvalidArgument,
                "{} = \"{}\" resolves to multiple addresses ({}), but only one is allowed",
                setting,
                *text,
                fmt::join(found, ", ")
            );
        }
        return found.empty() ? std::string() : found.front();
    }

private:
    Result<std::vector<std::string>> several(const char* setting, const OptText& text) const {
        const std::string given = text.value_or("");
        if (!is_address_template(given)) {
            return words(given);
        }
        const auto rendered = render_address_template(given, host_);
        if (!rendered) {
            return fail(ErrorCode::InvalidArgument, "{}: {}", setting, rendered.error().message);
        }
        std::vector<std::string> found = words(*rendered);
        if (found.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "{} = \"{}\" does not resolve to an address; available addresses: {}",
                setting,
                given,
                known_addresses(host_)
            );
        }
        return found;
    }

    /// Whether this server is to form a cluster with other machines.
    bool faces_network() const {
        if (!config_.server || !config_.server->enabled.value_or(false)) {
            return false;
        }
        const auto elsewhere = [](const std::string& address) {
            return !address.empty() && !is_loopback_host(address);
        };
        if (config_.advertise && (elsewhere(config_.advertise->rpc.value_or("")) ||
                                  elsewhere(config_.advertise->serf.value_or("")))) {
            return true;
        }
        const auto join = servers_to_join(config_, host_);
        return join && std::ranges::any_of(*join, elsewhere);
    }

    Result<std::string> advertised(
        const char* name,
        OptText AddressesConfig::* member,
        const std::string& listens,
        std::int64_t port
    ) {
        const std::string setting = fmt::format("advertise.{}", name);
        NL_TRY(
            const std::string given,
            one(setting.c_str(), config_.advertise ? (*config_.advertise).*member : OptText{})
        );
        if (!given.empty()) {
            const std::string whole = with_default_port(given, port);
            if (!is_unspecified_ip(host_of(whole))) {
                return whole;
            }
            out_.warnings.push_back(fmt::format(
                "ignoring {} = \"{}\": other machines cannot connect to this address",
                setting,
                given
            ));
        }
        const std::string host = host_of(listens);
        if (listens.starts_with("unix://")) {
            return join_host(kLoopback, port);
        }
        if (!is_unspecified_ip(host)) {
            return listens;
        }
        const std::int64_t own = port_in(listens);
        HostInterfaces real = reachable_part(host_);
        if (config_.client && config_.client->bridge_network_name) {
            std::erase_if(real.addresses, [&](const InterfaceAddress& one) {
                return one.interface == *config_.client->bridge_network_name;
            });
        }
        // A bridge is the last resort: at least its own guests can reach it.
        HostInterfaces with_bridges = host_;
        std::erase_if(with_bridges.addresses, [](const InterfaceAddress& one) {
            return one.interface == drivers::kHostInterface;
        });
        for (const std::string& address :
             {private_address(real), public_address(real), private_address(with_bridges)}) {
            if (!address.empty()) {
                return join_host(address, own);
            }
        }
        return join_host(kLoopback, own);
    }

    void warn() {
        const auto open = std::ranges::find_if_not(out_.http, is_loopback_host);
        const bool known = config_.tls && config_.tls->http.value_or(false) &&
                           config_.tls->verify_https_client.value_or(false);
        if (open != out_.http.end() && config_.acl && config_.acl->enabled == false && !known) {
            out_.warnings.push_back(fmt::format(
                "the HTTP API on {} requires no authentication: set acl.enabled or "
                "tls.verify_https_client, or set addresses {{ http = \"127.0.0.1\" }}",
                *open
            ));
        }
        const bool server = config_.server && config_.server->enabled.value_or(false);
        if (server && !is_loopback_host(out_.rpc) &&
            !(config_.tls && config_.tls->rpc.value_or(false))) {
            const bool key = !config_.server->encrypt.value_or("").empty();
            out_.warnings.push_back(fmt::format(
                "RPC on {} does not use TLS, so anyone with network access can read and modify "
                "cluster traffic. {} may join as servers. Set tls {{ rpc = true }}",
                out_.rpc,
                key ? "Only agents with the server.encrypt key"
                    : "Only this machine and servers named in retry_join"
            ));
        }
    }

    const Config& config_;
    const HostInterfaces& host_;
    Addresses out_;
};

}  // namespace

Result<Addresses> resolve_addresses(const Config& config, const HostInterfaces& host) {
    return Resolver(config, host).resolve();
}

Result<std::vector<std::string>> servers_to_join(const Config& config, const HostInterfaces& host) {
    std::vector<std::string> written;
    const auto add = [&](const std::vector<std::string>& more) {
        written.insert(written.end(), more.begin(), more.end());
    };
    const bool server = config.server && config.server->enabled.value_or(false);
    if (server) {
        add(config.server->retry_join);
        add(config.server->start_join);
        if (config.server->server_join) {
            add(config.server->server_join->retry_join);
            add(config.server->server_join->start_join);
        }
    } else if (config.client) {
        add(config.client->servers);
        if (config.client->server_join) {
            add(config.client->server_join->retry_join);
            add(config.client->server_join->start_join);
        }
    }
    std::vector<std::string> out;
    for (const std::string& entry : written) {
        std::string text = entry;
        if (is_address_template(entry)) {
            NL_TRY(text, render_address_template(entry, host));
        }
        // Commands and provider queries contain spaces, so they are not split.
        const bool is_question = text.starts_with("exec=") || text.starts_with("provider=");
        for (const std::string& one : is_question ? std::vector{text} : words(text)) {
            if (std::ranges::find(out, one) == out.end()) {
                out.push_back(one);
            }
        }
    }
    return out;
}

std::int64_t port_of(const Config& config, OptInt PortsConfig::* member, std::int64_t otherwise) {
    return config.ports ? ((*config.ports).*member).value_or(otherwise) : otherwise;
}

std::string join_host(const std::string& host, std::int64_t port) {
    return host.find(':') != std::string::npos && !host.starts_with('[')
               ? fmt::format("[{}]:{}", host, port)
               : fmt::format("{}:{}", host, port);
}

std::string with_default_port(const std::string& address, std::int64_t port) {
    if (address.starts_with("unix://")) {
        return address;
    }
    const std::size_t colon = address.rfind(':');
    const bool has_port = colon != std::string::npos &&
                          address.find(']', colon) == std::string::npos &&
                          (address.find(':') == colon || address.starts_with('['));
    return has_port ? address : join_host(address, port);
}

std::string host_of(const std::string& address) {
    const std::string whole = with_default_port(address, 0);
    return without_brackets(whole.substr(0, whole.rfind(':')));
}

std::int64_t port_in(const std::string& address) {
    return std::atoll(address.substr(address.rfind(':') + 1).c_str());
}

std::string with_bound_port(const std::string& address, const std::string& bound) {
    return address.ends_with(":0") && !bound.starts_with("unix://")
               ? address.substr(0, address.size() - 1) + bound.substr(bound.rfind(':') + 1)
               : address;
}

std::string local_address(const std::string& bound) {
    const std::string host = host_of(bound);
    if (bound.starts_with("unix://") || host.empty() || !is_unspecified_ip(host)) {
        return bound;
    }
    const std::string port = bound.substr(bound.rfind(':') + 1);
    return (ip_bytes(host).size() == 16 ? "[::1]:" : "127.0.0.1:") + port;
}

}  // namespace nl::agent
