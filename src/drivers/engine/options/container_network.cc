#include "drivers/engine/options/container_network.h"

#include "base/value_access.h"
#include "drivers/connection/http.h"
#include "drivers/connection/loopback_port.h"
#include "drivers/engine/options/create.h"
#include "model/job/localhost_ports.h"

#include <algorithm>

namespace nl::drivers {
namespace {

Value text_list(const std::vector<std::string>& items) {
    Value::List out;
    for (const std::string& item : items) {
        out.push_back(item);
    }
    return out;
}

class Published {
public:
    void add(const client::TaskPort& port, std::int64_t inside) {
        for (const char* protocol : {"tcp", "udp"}) {
            const std::string key = fmt::format("{}/{}", inside, protocol);
            exposed[key] = Value::Map{};
            Value::List all;
            if (const auto at = bound.find(key); at != bound.end()) {
                all = *at->second.as_list();
            }
            all.push_back(
                Value::Map{{"HostIp", port.host_ip}, {"HostPort", std::to_string(port.value)}}
            );
            bound[key] = std::move(all);
        }
    }

    Value::Map exposed;
    Value::Map bound;
};

Result<Published> published_ports(const client::TaskSpec& task, const ContainerConfig& c) {
    Published out;
    const auto find = [&](const std::string& label) -> Result<const client::TaskPort*> {
        const auto at = std::ranges::find(task.network.ports, label, &client::TaskPort::label);
        if (at == task.network.ports.end()) {
            return fail(
                ErrorCode::InvalidArgument, "Port \"{}\" not found, check network block", label
            );
        }
        return &*at;
    };
    for (const std::string& label : c.ports) {
        NL_TRY(const client::TaskPort* port, find(label));
        out.add(*port, port->to > 0 ? port->to : port->value);
        const auto local = find(std::string(model::kLocalhostPortPrefix) + label);
        if (local && is_loopback_port_free(port->value)) {
            out.add(**local, port->to > 0 ? port->to : port->value);
        }
    }
    for (const auto& [label, inside] : c.port_map) {
        NL_TRY(const client::TaskPort* port, find(label));
        out.add(*port, inside);
    }
    // All ports of a legacy task-level network are published.
    for (const client::TaskPort& port : task.network.ports) {
        const bool named = c.port_map.contains(port.label) ||
                           std::ranges::find(c.ports, port.label) != c.ports.end();
        if (port.of_task && !named) {
            out.add(port, port.to > 0 ? port.to : port.value);
        }
    }
    return out;
}

/// Returns the container's endpoint settings (addresses and aliases), or null if it has none.
Value endpoint_of(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    Value::Map& body
) {
    Value::Map endpoint;
    Value::Map ipam;
    if (!c.ipv4_address.empty()) {
        ipam["IPv4Address"] = c.ipv4_address;
    }
    if (!c.ipv6_address.empty()) {
        ipam["IPv6Address"] = c.ipv6_address;
    }
    if (!ipam.empty()) {
        endpoint["IPAMConfig"] = std::move(ipam);
    }
    std::vector<std::string> aliases = c.network_aliases;
    if (c.network_mode == kTasksNetwork) {
        aliases.push_back(task.id.task);
    }
    if (!aliases.empty()) {
        endpoint["Aliases"] = text_list(aliases);
    }
    if (!c.mac_address.empty()) {
        if (policy.api_minor >= kEngineApiMacOfEndpoint) {
            endpoint["MacAddress"] = c.mac_address;
        } else {
            body["MacAddress"] = c.mac_address;
        }
    }
    return endpoint.empty() ? Value{} : Value(std::move(endpoint));
}

}  // namespace

std::string namespace_mode(const client::TaskId& task, const std::string& written) {
    return written.starts_with(kOtherTask)
               ? "container:" + container_name(written.substr(kOtherTask.size()), task.alloc)
               : written;
}

bool joins_allocation(Engine engine, const client::TaskSpec& task, const ContainerConfig& c) {
    const bool own = !task.network.net_ns.empty() || task.network.mode == "none";
    return own &&
           (engine == Engine::Podman || c.network_mode.empty() || task.network.mode == "none");
}

Result<void> add_network(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    Value::Map& body,
    Value::Map& host
) {
    const client::TaskNetwork& network = task.network;
    if (joins_allocation(policy.engine, task, c)) {
        // The namespace already has host names, ports and DNS, and engines reject overrides.
        host["NetworkMode"] = network.mode == "none"     ? std::string("none")
                              : !network.sandbox.empty() ? "container:" + network.sandbox
                                                         : "ns:" + network.net_ns;
        return {};
    }
    std::string mode = c.network_mode == kTasksNetwork ? tasks_network_of(task.id.alloc)
                                                       : namespace_mode(task.id, c.network_mode);
    if (mode.empty() && policy.rootless) {
        mode = policy.rootless_network_mode;
    }
    const bool joins_other = mode.starts_with("container:") || mode.starts_with("ns:");
    if (mode != "host" && mode != "none" && !joins_other) {
        NL_TRY(Published ports, published_ports(task, c));
        body["ExposedPorts"] = std::move(ports.exposed);
        host["PortBindings"] = std::move(ports.bound);
        if (Value endpoint = endpoint_of(policy, task, c, body); !endpoint.is_null()) {
            mode = mode.empty() ? "bridge" : mode;
            body["NetworkingConfig"] =
                Value::Map{{"EndpointsConfig", Value::Map{{mode, std::move(endpoint)}}}};
        }
    }
    if (!mode.empty()) {
        host["NetworkMode"] = mode;
    }
    if (!network.dns) {
        // The group's `dns` block is mounted as a file instead (mounts.h).
        host["Dns"] = text_list(c.dns_servers.empty() ? policy.dns_servers : c.dns_servers);
        host["DnsSearch"] = text_list(c.dns_search_domains);
        host["DnsOptions"] = text_list(c.dns_options);
    }
    std::vector<std::string> hosts = policy.extra_hosts;
    hosts.insert(hosts.end(), c.extra_hosts.begin(), c.extra_hosts.end());
    host["ExtraHosts"] = text_list(hosts);
    const std::string& hostname = c.hostname.empty() ? network.hostname : c.hostname;
    if (!hostname.empty()) {
        body["Hostname"] = hostname;
    }
    return {};
}

void add_port_map(const Map<std::int64_t>& port_map, StringMap& env) {
    for (const auto& [label, inside] : port_map) {
        std::string name = "NOMAD_PORT_" + label;
        env.insert_or_assign(name, std::to_string(inside));
        std::ranges::replace_if(
            name,
            [](char c) {
                return !(
                    (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    c == '_'
                );
            },
            '_'
        );
        env.insert_or_assign(std::move(name), std::to_string(inside));
    }
}

Box<client::DriverNetwork> network_of(const Value& container, const ContainerConfig& c) {
    Box<client::DriverNetwork> out;
    const Value* networks = value_at(container, {"NetworkSettings", "Networks"});
    if (networks == nullptr || networks->as_map() == nullptr) {
        return out;
    }
    for (const auto& [name, network] : *networks->as_map()) {
        const std::string v4 = text_at(network, {"IPAddress"});
        const std::string v6 = text_at(network, {"GlobalIPv6Address"});
        if (v4.empty() && v6.empty()) {
            continue;
        }
        const bool wants_v6 = v4.empty() || (c.advertise_ipv6_address && !v6.empty());
        out.ensure().ip = wants_v6 ? v6 : v4;
        // The default bridges and the per-allocation network are reachable only from this node.
        const bool is_inner =
            name == "bridge" || name == "podman" || c.network_mode == kTasksNetwork;
        out->advertise = c.advertise_ipv6_address || !is_inner;
        out->port_map = c.port_map;
        break;
    }
    return out;
}

std::string tasks_network_of(const Uuid& alloc) {
    return "nomad-" + alloc.str();
}

}  // namespace nl::drivers
