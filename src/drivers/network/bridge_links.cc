#include "drivers/network/bridge_links.h"

#include "io/default_route.h"
#include "io/files.h"
#include "io/log.h"
#include "io/net_namespace.h"
#include "io/netlink.h"

#include <arpa/inet.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

namespace nl::drivers {
namespace {

namespace netlink = io::netlink;

constexpr std::uint32_t kEthernetMtu = 1500;
constexpr std::uint32_t kIpv6MtuMin = 1280;
constexpr int kCarrierPolls = 200;
constexpr std::chrono::milliseconds kCarrierPollInterval{10};
/// CTA_FILTER_F_CTA_PROTO_NUM, which the kernel's public headers lack.
constexpr std::uint32_t kFilterByProtocol = 1U << 3U;

Bytes interface_header(int link, unsigned char family = AF_UNSPEC) {
    ifinfomsg header{};
    header.ifi_family = family;
    header.ifi_index = link;
    return netlink::raw(header);
}

/// Derives the MAC address from the IPv4 address, so ARP caches stay valid when that is reused.
/// A bridge without a fixed MAC address would change it as ports come and go.
Result<void> set_mac_address(netlink::Socket& socket, int link, const std::string& ipv4) {
    const Bytes mac = "\x02\x4e" + ip_address_bytes(ipv4);
    return socket.request(
        "set a MAC address",
        RTM_NEWLINK,
        0,
        interface_header(link) + netlink::attribute(IFLA_ADDRESS, mac)
    );
}

Result<void> assign_address(
    netlink::Socket& socket, int link, const BridgeSubnet& subnet, const std::string& address
) {
    ifaddrmsg header{};
    header.ifa_family = subnet.is_ipv6() ? AF_INET6 : AF_INET;
    header.ifa_prefixlen = static_cast<std::uint8_t>(subnet.prefix);
    header.ifa_flags = subnet.is_ipv6() ? IFA_F_NODAD : 0;
    header.ifa_index = static_cast<std::uint32_t>(link);
    Bytes message = netlink::raw(header) + netlink::attribute(IFA_LOCAL, ip_address_bytes(address));
    if (!subnet.is_ipv6()) {
        const std::string broadcast = subnet.address(UINT32_MAX >> subnet.prefix);
        message += netlink::attribute(IFA_BROADCAST, ip_address_bytes(broadcast));
    }
    return socket.request(
        "add address " + address, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, message
    );
}

Result<void> add_default_route(netlink::Socket& socket, int link, const BridgeSubnet& subnet) {
    rtmsg header{};
    header.rtm_family = subnet.is_ipv6() ? AF_INET6 : AF_INET;
    header.rtm_table = RT_TABLE_MAIN;
    header.rtm_protocol = RTPROT_BOOT;
    header.rtm_type = RTN_UNICAST;
    return socket.request(
        "add the default route",
        RTM_NEWROUTE,
        NLM_F_CREATE | NLM_F_REPLACE,
        netlink::raw(header) + netlink::attribute(RTA_OIF, netlink::raw(link)) +
            netlink::attribute(RTA_GATEWAY, ip_address_bytes(subnet.gateway()))
    );
}

bool is_parameter_on(const std::string& name) {
    return io::read_file("/proc/sys/net/" + name).value_or("").starts_with('1');
}

const char* forwarding_parameter(bool ipv6) {
    return ipv6 ? "ipv6/conf/all/forwarding" : "ipv4/ip_forward";
}

Result<void> enable_forwarding(bool ipv6) {
    const char* const name = forwarding_parameter(ipv6);
    if (is_parameter_on(name)) {
        return {};
    }
    // A router ignores router advertisements by default, so the node would lose its default route.
    const std::string accept = fmt::format("ipv6/conf/{}/accept_ra", io::default_route_interface());
    if (ipv6 && is_parameter_on(accept)) {
        NL_TRY_VOID(io::set_net_parameter(accept, "2"));
    }
    return io::set_net_parameter(name, "1");
}

Result<int> ensure_bridge(
    netlink::Socket& socket, const std::string& name, const std::vector<BridgeSubnet>& subnets
) {
    const auto created = netlink::add_link(socket, name, "bridge");
    if (!created && created.error().code != ErrorCode::AlreadyExists) {
        return std::unexpected(created.error());
    }
    NL_TRY(const netlink::Link bridge, netlink::find_link(socket, name));
    if (bridge.kind != "bridge") {
        return fail(
            ErrorCode::FailedPrecondition,
            "interface {} is not a bridge: set client.bridge_network_name to an unused name",
            name
        );
    }
    if (created) {
        NL_TRY_VOID(set_mac_address(socket, bridge.index, subnets.front().gateway()));
    }
    // Both are best effort: IPv6 may be disabled, and /proc/sys is read-only in some containers.
    // Tasks must not act as the node's router, and ports on 127.0.0.1 must reach the bridge.
    static_cast<void>(io::set_net_parameter("ipv6/conf/" + name + "/accept_ra", "0"));
    static_cast<void>(io::set_net_parameter("ipv4/conf/" + name + "/route_localnet", "1"));
    for (const BridgeSubnet& subnet : subnets) {
        NL_TRY_VOID(assign_address(socket, bridge.index, subnet, subnet.gateway()));
        NL_TRY_VOID(enable_forwarding(subnet.is_ipv6()));
    }
    NL_TRY_VOID(netlink::set_link_up(socket, bridge.index));
    return bridge.index;
}

/// Returns the kernel's RTM_NEWLINK message for an interface; empty if it does not exist.
Bytes link_message(netlink::Socket& socket, const std::string& name) {
    const auto found = socket.query(
        "read an interface",
        RTM_GETLINK,
        0,
        interface_header(0) + netlink::text_attribute(IFLA_IFNAME, name)
    );
    return found && !found->empty() ? found->front() : Bytes();
}

bool has_gateway_address(netlink::Socket& socket, int link, const BridgeSubnet& subnet) {
    ifaddrmsg header{};
    header.ifa_family = subnet.is_ipv6() ? AF_INET6 : AF_INET;
    const auto all = socket.query("list addresses", RTM_GETADDR, NLM_F_DUMP, netlink::raw(header));
    const Bytes gateway = ip_address_bytes(subnet.gateway());
    return all && std::ranges::any_of(*all, [&](const Bytes& one) {
               return std::cmp_equal(netlink::read_as<ifaddrmsg>(one).ifa_index, link) &&
                      netlink::find_attribute(one, IFA_ADDRESS, sizeof header) == gateway;
           });
}

Result<void> enable_hairpin(netlink::Socket& socket, int veth) {
    return socket.request(
        "enable hairpin mode",
        RTM_SETLINK,
        0,
        interface_header(veth, AF_BRIDGE) +
            netlink::nested(IFLA_PROTINFO, netlink::attribute(IFLA_BRPORT_MODE, "\x01"))
    );
}

/// The kernel can take a second to notice a carrier, and drops packets until then.
void wait_for_carrier(netlink::Socket& socket, int link) {
    for (int i = 0; i < kCarrierPolls; ++i) {
        const auto found =
            socket.query("read an interface", RTM_GETLINK, 0, interface_header(link));
        if (!found || found->empty() ||
            (netlink::read_as<ifinfomsg>(found->front()).ifi_flags & IFF_RUNNING) != 0) {
            return;
        }
        std::this_thread::sleep_for(kCarrierPollInterval);
    }
}

/// Runs in the allocation's namespace.
Result<void> configure_eth0(const BridgePort& port, std::uint32_t mtu) {
    NL_TRY(netlink::Socket socket, netlink::Socket::open());
    NL_TRY(const netlink::Link link, netlink::find_link(socket, "eth0"));
    NL_TRY_VOID(set_mac_address(socket, link.index, port.addresses.front().address));
    NL_TRY_VOID(netlink::set_link_up(socket, link.index, mtu));
    for (const BridgeAddress& one : port.addresses) {
        // Docker disables IPv6 in the namespaces that it creates.
        if (one.subnet.is_ipv6() && is_parameter_on("ipv6/conf/eth0/disable_ipv6")) {
            NL_TRY_VOID(io::set_net_parameter("ipv6/conf/all/disable_ipv6", "0"));
        }
        NL_TRY_VOID(assign_address(socket, link.index, one.subnet, one.address));
        NL_TRY_VOID(add_default_route(socket, link.index, one.subnet));
    }
    wait_for_carrier(socket, link.index);
    return {};
}

}  // namespace

Result<void> connect_to_bridge(const BridgePort& port) {
    NL_TRY(netlink::Socket socket, netlink::Socket::open());
    std::vector<BridgeSubnet> subnets(port.addresses.size());
    std::ranges::transform(port.addresses, subnets.begin(), &BridgeAddress::subnet);
    NL_TRY(const int bridge, ensure_bridge(socket, port.bridge, subnets));
    NL_TRY(const io::UniqueFd inside, io::open_net_namespace(port.net_ns));
    // Some clouds and tunnels have a small MTU and drop the ICMP messages that would reveal it.
    const auto uplink = netlink::find_link(socket, io::default_route_interface());
    const std::uint32_t mtu =
        std::clamp(uplink ? uplink->mtu : kEthernetMtu, kIpv6MtuMin, kEthernetMtu);
    NL_TRY_VOID(netlink::add_veth(socket, port.interface, "eth0", inside.get()));
    NL_TRY(const netlink::Link veth, netlink::find_link(socket, port.interface));
    NL_TRY_VOID(netlink::set_link_up(socket, veth.index, mtu, bridge));
    if (port.hairpin) {
        NL_TRY_VOID(enable_hairpin(socket, veth.index));
    }
    NL_TRY_VOID(io::in_net_namespace(inside.get(), [&] { return configure_eth0(port, mtu); }));
    wait_for_carrier(socket, veth.index);
    wait_for_carrier(socket, bridge);
    return {};
}

Result<void> restore_bridge_links(
    const std::string& bridge,
    const std::vector<BridgeSubnet>& subnets,
    const std::vector<std::string>& interfaces,
    bool hairpin
) {
    NL_TRY(netlink::Socket socket, netlink::Socket::open());
    const auto found = netlink::read_as<ifinfomsg>(link_message(socket, bridge));
    int index = found.ifi_index;
    const auto is_served = [&](const BridgeSubnet& subnet) {
        return is_parameter_on(forwarding_parameter(subnet.is_ipv6())) &&
               has_gateway_address(socket, index, subnet);
    };
    if ((found.ifi_flags & IFF_UP) == 0 || !std::ranges::all_of(subnets, is_served)) {
        NL_TRY(index, ensure_bridge(socket, bridge, subnets));
        io::log_info("network", "restored the bridge {} and IP forwarding", bridge);
    }
    for (const std::string& name : interfaces) {
        const Bytes veth = link_message(socket, name);
        if (veth.empty() ||
            !netlink::find_attribute(veth, IFLA_MASTER, sizeof(ifinfomsg)).empty()) {
            continue;
        }
        const int link = netlink::read_as<ifinfomsg>(veth).ifi_index;
        NL_TRY_VOID(netlink::set_link_up(socket, link, 0, index));
        if (hairpin) {
            NL_TRY_VOID(enable_hairpin(socket, link));
        }
    }
    return {};
}

Result<void> remove_interface(const std::string& name) {
    NL_TRY(netlink::Socket socket, netlink::Socket::open());
    return netlink::delete_link(socket, name);
}

Result<void> remove_unused_bridge(const std::string& name) {
    const auto ports = io::list_directory("/sys/class/net/" + name + "/brif");
    return ports && ports->empty() ? remove_interface(name) : Result<void>();
}

Result<void> forget_udp_flows(const std::string& host_ip, const std::set<std::int64_t>& ports) {
    using netlink::attribute, netlink::find_attribute, netlink::nested;
    constexpr unsigned kConntrack = NFNL_SUBSYS_CTNETLINK << 8U;
    NL_TRY(netlink::Socket socket, netlink::Socket::open(NETLINK_NETFILTER));
    const bool ipv6 = host_ip.contains(':');
    nfgenmsg header{};
    header.nfgen_family = ipv6 ? AF_INET6 : AF_INET;
    const Bytes udp(1, IPPROTO_UDP);
    const Bytes filter =
        nested(CTA_TUPLE_ORIG, nested(CTA_TUPLE_PROTO, attribute(CTA_PROTO_NUM, udp))) +
        nested(CTA_FILTER, attribute(CTA_FILTER_ORIG_FLAGS, netlink::raw(kFilterByProtocol)));
    NL_TRY(
        const auto flows,
        socket.query(
            "list UDP flows",
            kConntrack | IPCTNL_MSG_CT_GET,
            NLM_F_DUMP,
            netlink::raw(header) + filter
        )
    );
    const Bytes host = ip_address_bytes(host_ip);
    for (const Bytes& flow : flows) {
        const BytesView tuple = find_attribute(flow, CTA_TUPLE_ORIG, sizeof header);
        const BytesView protocol = find_attribute(tuple, CTA_TUPLE_PROTO);
        const BytesView destination = find_attribute(
            find_attribute(tuple, CTA_TUPLE_IP), ipv6 ? CTA_IP_V6_DST : CTA_IP_V4_DST
        );
        const auto port =
            netlink::read_as<std::uint16_t>(find_attribute(protocol, CTA_PROTO_DST_PORT));
        if (find_attribute(protocol, CTA_PROTO_NUM) == udp && ports.contains(ntohs(port)) &&
            (host.empty() || destination == host)) {
            // The flow may have expired since it was listed.
            static_cast<void>(socket.request(
                "delete a UDP flow",
                kConntrack | IPCTNL_MSG_CT_DELETE,
                0,
                netlink::raw(header) + nested(CTA_TUPLE_ORIG, tuple)
            ));
        }
    }
    return {};
}

}  // namespace nl::drivers
