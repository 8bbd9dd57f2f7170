#include "drivers/network/bridge.h"

#include "base/codec.h"
#include "drivers/connection/loopback_port.h"
#include "drivers/network/bridge_links.h"
#include "drivers/network/firewall.h"
#include "io/files.h"
#include "io/log.h"
#include "model/job/localhost_ports.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <mutex>

namespace nl::drivers {
namespace {

constexpr std::size_t kInterfaceNameMax = 15;

struct BridgeAttachment {
    std::vector<PortForward> forwards;
    /// Empty in the attachments of earlier releases.
    std::vector<std::string> addresses;
    NL_FIELDS(BridgeAttachment, (1, forwards), (2, addresses))
};

/// Serializes reading the attachments and installing their rules.
std::mutex bridge_rules_mutex;

std::string veth_name(const Uuid& alloc) {
    const std::string id = alloc.str();
    return fmt::format("veth{}{:08x}", id.substr(0, 3), crc32c(id));
}

Result<BridgeAttachment> read_attachment(const std::string& path) {
    NL_TRY(const Bytes bytes, io::read_file(path));
    return decode<BridgeAttachment>(bytes);
}

std::vector<std::string> attached_allocations(const BridgeConfig& config) {
    auto names = io::list_directory(config.directory).value_or(std::vector<std::string>{});
    std::erase_if(names, [](const std::string& name) { return !Uuid::parse(name); });
    return names;
}

Result<std::vector<BridgeRules>> desired_rules(const BridgeConfig& config) {
    NL_TRY(const auto subnets, bridge_subnets(config));
    NL_TRY(const auto names, io::list_directory(config.directory));
    std::vector<BridgeRules> out;
    out.reserve(subnets.size());
    for (const BridgeSubnet& subnet : subnets) {
        out.push_back({fmt::format("{:08x}", crc32c(config.directory)), config.name, subnet});
        out.back().is_routed = config.is_routed;
    }
    for (const std::string& name : names) {
        if (!Uuid::parse(name)) {
            continue;
        }
        NL_TRY(const Bytes bytes, io::read_file(config.directory + "/" + name));
        // A corrupt file must not affect the other allocations.
        const auto attachment = decode<BridgeAttachment>(bytes).value_or(BridgeAttachment{});
        for (BridgeRules& rules : out) {
            rules.in_use = true;
            for (const PortForward& forward : attachment.forwards) {
                // A program that has bound the port since would get no connections.
                if (forward.address.contains(':') == rules.subnet.is_ipv6() &&
                    (!forward.is_borrowed || is_loopback_port_free(forward.host_port))) {
                    rules.forwards.push_back(forward);
                }
            }
        }
    }
    for (BridgeRules& rules : out) {
        std::ranges::stable_sort(rules.forwards, {}, &PortForward::is_borrowed);
    }
    return out;
}

void reset_udp_flows(const std::vector<PortForward>& forwards) {
    std::map<std::string, std::set<std::int64_t>> by_address;
    for (const PortForward& forward : forwards) {
        by_address[forward.host_ip].insert(forward.host_port);
    }
    for (const auto& [address, ports] : by_address) {
        if (const auto done = forget_udp_flows(address, ports); !done) {
            io::log_warn("network", "{}", done.error().message);
        }
    }
}

/// Keeps the addresses of attached allocations from being leased again if the lease files were
/// deleted. The caller holds bridge_rules_mutex.
Result<void> restore_bridge_leases(const BridgeConfig& config) {
    StringMap owners;
    for (const std::string& alloc : attached_allocations(config)) {
        const auto attachment =
            read_attachment(config.directory + "/" + alloc).value_or(BridgeAttachment{});
        for (const std::string& address : attachment.addresses) {
            owners[address] = alloc;
        }
        for (const PortForward& forward : attachment.forwards) {
            owners[forward.address] = alloc;
        }
    }
    return restore_leases(kLeaseDirectory, owners);
}

Result<void> restore_bridge_rules(const BridgeConfig& config) {
    NL_TRY(const auto families, desired_rules(config));
    for (const BridgeRules& rules : families) {
        if (!has_bridge_rules(rules)) {
            NL_TRY_VOID(install_bridge_rules(rules));
            reset_udp_flows(rules.forwards);
            io::log_info("network", "restored the firewall rules for {}", rules.subnet.cidr());
        }
    }
    return {};
}

/// Stores an attachment, or deletes it if null, and installs the resulting rules.
Result<void> update_attachment(
    const BridgeConfig& config, const Uuid& alloc, const BridgeAttachment* attachment
) {
    const std::scoped_lock lock(bridge_rules_mutex);
    const std::string path = config.directory + "/" + alloc.str();
    NL_TRY_VOID(io::make_directories(config.directory, 0700));
    if (attachment != nullptr) {
        NL_TRY_VOID(io::write_file_atomic(path, encode(*attachment)));
    } else if (io::exists(path)) {
        NL_TRY_VOID(io::remove_file(path));
    }
    NL_TRY(const auto families, desired_rules(config));
    for (const BridgeRules& rules : families) {
        NL_TRY_VOID(install_bridge_rules(rules));
    }
    return {};
}

/// Returns true unless another program has this port of 127.0.0.1, or has ever had it. A rule would
/// take its connections, also if it merely starts later after a reboot.
bool may_borrow_loopback_port(const BridgeConfig& config, std::int64_t port) {
    const std::string mark = fmt::format("{}/taken-loopback-port-{}", config.directory, port);
    if (is_loopback_port_free(port)) {
        return !io::exists(mark);
    }
    static_cast<void>(io::make_directories(config.directory));
    static_cast<void>(io::write_file_atomic(mark, ""));
    return false;
}

Result<void> add_forwards(
    const BridgeConfig& config,
    const std::vector<model::AllocatedPortMapping>& ports,
    const std::string& address,
    BridgeAttachment& out
) {
    for (const model::AllocatedPortMapping& port : ports) {
        const std::string host =
            port.host_ip == "0.0.0.0" || port.host_ip == "::" ? "" : port.host_ip;
        const std::int64_t inside = port.to > 0 ? port.to : port.value;
        if (port.value < 1 || std::max(port.value, inside) > UINT16_MAX ||
            (!host.empty() && ip_address_bytes(host).empty())) {
            return fail(
                ErrorCode::InvalidArgument,
                "port \"{}\" has an invalid mapping from {}:{} to {}",
                port.label,
                host,
                port.value,
                inside
            );
        }
        const bool is_borrowed = port.label.starts_with(model::kLocalhostPortPrefix);
        if (is_borrowed && !may_borrow_loopback_port(config, port.value)) {
            continue;
        }
        if (host.empty() || host.contains(':') == address.contains(':')) {
            out.forwards.push_back({host, port.value, address, inside, is_borrowed});
        }
    }
    return {};
}

}  // namespace

Result<std::vector<BridgeSubnet>> bridge_subnets(const BridgeConfig& config) {
    const auto is_plain = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
    };
    if (config.name.empty() || config.name.size() > kInterfaceNameMax ||
        !std::ranges::all_of(config.name, is_plain)) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid bridge name \"{}\": use 1 to {} letters, digits, periods, hyphens and "
            "underscores",
            config.name,
            kInterfaceNameMax
        );
    }
    std::vector<BridgeSubnet> out(config.subnet_ipv6.empty() ? 1U : 2U);
    NL_TRY(out[0], BridgeSubnet::parse(config.subnet));
    if (out.size() > 1) {
        NL_TRY(out[1], BridgeSubnet::parse(config.subnet_ipv6));
    }
    if (out[0].is_ipv6() || (out.size() > 1 && !out[1].is_ipv6())) {
        return fail(
            ErrorCode::InvalidArgument,
            "bridge_network_subnet must be an IPv4 range, and bridge_network_subnet_ipv6 an IPv6 "
            "range"
        );
    }
    return out;
}

Result<model::AllocNetworkStatus> attach_to_bridge(
    const BridgeConfig& config,
    const Uuid& alloc,
    const std::string& net_ns,
    const std::vector<model::AllocatedPortMapping>& ports
) {
    NL_TRY(const auto subnets, bridge_subnets(config));
    {
        const std::scoped_lock lock(bridge_rules_mutex);
        NL_TRY_VOID(restore_bridge_leases(config));
    }
    model::AllocNetworkStatus status;
    status.interface_name = "eth0";
    BridgePort port{config.name, veth_name(alloc), net_ns, {}, config.hairpin};
    BridgeAttachment attachment;
    for (const BridgeSubnet& subnet : subnets) {
        NL_TRY(const std::string address, lease_address(kLeaseDirectory, subnet, alloc.str()));
        (subnet.is_ipv6() ? status.address_ipv6 : status.address) = address;
        port.addresses.push_back({subnet, address});
        attachment.addresses.push_back(address);
        NL_TRY_VOID(add_forwards(config, ports, address, attachment));
    }
    NL_TRY_VOID(connect_to_bridge(port));
    NL_TRY_VOID(update_attachment(config, alloc, &attachment));
    // Mapped ports work regardless, and the periodic repair tries again.
    if (const auto admitted = admit_to_firewalld(config.name); !admitted) {
        io::log_warn("network", "{}", admitted.error().message);
    }
    reset_udp_flows(attachment.forwards);
    return status;
}

Result<void> detach_from_bridge(const BridgeConfig& config, const Uuid& alloc) {
    const auto attachment = read_attachment(config.directory + "/" + alloc.str());
    const Result<void> unplugged = remove_interface(veth_name(alloc));
    NL_TRY_VOID(update_attachment(config, alloc, nullptr));
    if (attachment) {
        reset_udp_flows(attachment->forwards);
    }
    // The address stays leased while an interface or a rule may still refer to it.
    return unplugged ? release_addresses(kLeaseDirectory, alloc.str()) : unplugged;
}

Result<void> repair_bridge(const BridgeConfig& config) {
    std::unique_lock lock(bridge_rules_mutex);
    std::vector<std::string> interfaces;
    for (const std::string& alloc : attached_allocations(config)) {
        interfaces.push_back(veth_name(*Uuid::parse(alloc)));
    }
    if (interfaces.empty()) {
        return {};
    }
    NL_TRY(const auto subnets, bridge_subnets(config));
    NL_TRY_VOID(restore_bridge_rules(config));
    NL_TRY_VOID(restore_bridge_links(config.name, subnets, interfaces, config.hairpin));
    NL_TRY_VOID(restore_bridge_leases(config));
    // An unresponsive firewalld must not keep allocations from updating their rules.
    lock.unlock();
    return admit_to_firewalld(config.name);
}

}  // namespace nl::drivers
