#pragma once
// Where an agent listens and under which addresses others reach it: the one place that reads
// bind_addr, ports, addresses and advertise. Texts may be templates (address_template.h). Defaults
// are Nomad's, but for an agent that is told nothing: it listens on this machine only, unless its
// configuration names servers elsewhere that have to reach it.

#include "agent/config/addresses/interfaces.h"
#include "agent/config/config.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::agent {

inline constexpr std::int64_t kHttpPort = 4646;
inline constexpr std::int64_t kRpcPort = 4647;
inline constexpr std::int64_t kSerfPort = 4648;
/// How long a start waits for a port: the agent before it may just be ending.
inline constexpr Duration kPortPatience = seconds(5);

struct Addresses {
    /// bind_addr as an address.
    std::string bind;
    /// "host:port" each, or "unix:///path". Port 0 lets the system choose.
    std::vector<std::string> http;
    std::string rpc;
    std::string serf;
    /// "host:port" for others; port 0 is the one that is listened on.
    std::string advertise_http;
    std::string advertise_rpc;
    std::string advertise_serf;
    /// What the owner should know: sentences for the log, agent-info and the page.
    std::vector<std::string> warnings;
};

/// Errors: InvalidArgument, naming the setting and what there is to choose from.
Result<Addresses> resolve_addresses(const Config& config, const HostInterfaces& host);

/// Servers to join, of all the blocks that name them, as they are written: addresses, names,
/// "exec=..." and "provider=...". Templates are resolved.
Result<std::vector<std::string>> servers_to_join(const Config& config, const HostInterfaces& host);

std::int64_t port_of(const Config& config, OptInt PortsConfig::* member, std::int64_t otherwise);

/// "host:port", with brackets around an IPv6 address.
std::string join_host(const std::string& host, std::int64_t port);
/// Addresses may carry a port of their own or not.
std::string with_default_port(const std::string& address, std::int64_t port);
/// Without port and brackets.
std::string host_of(const std::string& address);
/// The port of "host:port".
std::int64_t port_in(const std::string& address);
/// `address` with the port of `bound` where its own is 0.
std::string with_bound_port(const std::string& address, const std::string& bound);
/// How this machine itself reaches a listener: 0.0.0.0 is no address to connect to.
std::string local_address(const std::string& bound);

}  // namespace nl::agent
