#include "drivers/overlay/router.h"

#include "drivers/network/manager.h"
#include "drivers/overlay/host_survey.h"
#include "io/files.h"
#include "io/net_namespace.h"
#include "io/router_socket.h"
#include "overlay/ruleset.h"

#include <fcntl.h>
#include <linux/netlink.h>
#include <sys/file.h>

#include <cerrno>

namespace nl::drivers {
namespace {

namespace netlink = io::netlink;

/// The file also records which node the router belongs to.
std::string router_lock_path() {
    return "/run/" + io::router_name() + ".lock";
}

/// The name is unique on the machine, because wireguard-go names its socket after it.
std::string tunnel_name() {
    return overlay::kTunnelPrefix + io::host_namespace_id();
}

std::string router_identity(const overlay::Node& self, const overlay::Cidr& range) {
    return fmt::format(
        "{} {} {}\n", self.id, range.str(), overlay::format_address(self.router_address())
    );
}

Result<io::UniqueFd> lock_router() {
    io::UniqueFd fd(::open(router_lock_path().c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!fd) {
        return fail(
            ErrorCode::PermissionDenied,
            "failed to open {}: {}",
            router_lock_path(),
            std::strerror(errno)
        );
    }
    if (::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
        return fail(
            ErrorCode::AlreadyExists, "another agent on this machine already uses a private network"
        );
    }
    return fd;
}

Result<netlink::Socket> netlink_socket_in(int net_namespace, int protocol = NETLINK_ROUTE) {
    netlink::Socket out;
    NL_TRY_VOID(io::in_net_namespace(net_namespace, [&]() -> Result<void> {
        NL_TRY(out, netlink::Socket::open(protocol));
        return {};
    }));
    return out;
}

Result<void> destroy_router() {
    // Open sockets keep a namespace alive, so its interfaces must be deleted explicitly.
    if (const auto router = io::open_net_namespace(io::router_path())) {
        if (auto inside = netlink_socket_in(router->get())) {
            NL_TRY(const auto links, netlink::list_links(*inside));
            for (const netlink::Link& link : links) {
                if (link.kind == "veth" || link.name == tunnel_name()) {
                    NL_TRY_VOID(netlink::delete_link(*inside, link.name));
                }
            }
        }
    }
    NL_TRY(auto host, netlink::Socket::open());
    NL_TRY_VOID(netlink::delete_link(host, kHostInterface));
    return remove_network_namespace(io::router_name());
}

Result<void> set_router_parameters() {
    // The rules check source addresses, and a relay sends packets back out of the same interface.
    for (const char* name :
         {"all/rp_filter", "default/rp_filter", "all/send_redirects", "default/send_redirects"}) {
        NL_TRY_VOID(io::set_net_parameter(std::string("ipv4/conf/") + name, "0"));
    }
    // The rules cover only IPv4. This fails if the kernel has no IPv6.
    static_cast<void>(io::set_net_parameter("ipv6/conf/all/disable_ipv6", "1"));
    return io::set_net_parameter("ipv4/ip_forward", "1");
}

}  // namespace

Result<std::unique_ptr<Router>> Router::open(
    const overlay::Node& self, const overlay::Cidr& range
) {
    auto out = std::make_unique<Router>();
    out->self_ = self;
    out->range_ = range;
    NL_TRY(out->lock_, lock_router());
    NL_TRY(out->host_, netlink::Socket::open());
    const std::string identity = router_identity(self, range);
    const auto existing = io::open_net_namespace(io::router_path());
    out->adopted_ = io::read_file(router_lock_path()).value_or("") == identity && existing &&
                    netlink_socket_in(existing->get()) &&
                    netlink::find_link(out->host_, kHostInterface);
    if (!out->adopted_) {
        NL_TRY_VOID(destroy_router());
        if (::ftruncate(out->lock_.get(), 0) != 0 ||
            ::write(out->lock_.get(), identity.data(), identity.size()) < 0) {
            return fail(
                ErrorCode::Unavailable,
                "failed to write {}: {}",
                router_lock_path(),
                std::strerror(errno)
            );
        }
    }
    NL_TRY(const std::string path, make_network_namespace(io::router_name()));
    NL_TRY(out->namespace_, io::open_net_namespace(path));
    NL_TRY(out->inside_, netlink_socket_in(out->descriptor()));
    NL_TRY(out->netfilter_, netlink_socket_in(out->descriptor(), NETLINK_NETFILTER));
    NL_TRY_VOID(io::in_net_namespace(out->descriptor(), set_router_parameters));
    return out;
}

Router::~Router() {
    // Closing is not enough, because a child between fork and exec shares the open file.
    if (lock_) {
        ::flock(lock_.get(), LOCK_UN);
    }
}

Result<void> Router::remove() {
    if (!io::exists(router_lock_path())) {
        return {};
    }
    NL_TRY(const io::UniqueFd lock, lock_router());
    NL_TRY_VOID(destroy_router());
    return io::remove_file(router_lock_path());
}

bool Router::serves(const overlay::Node& self, const overlay::Cidr& range) const {
    return router_identity(self, range) == router_identity(self_, range_);
}

Result<netlink::Link> Router::ensure_tunnel(overlay::Port port, const std::string& directory) {
    const std::string name = tunnel_name();
    if (!netlink::find_link(inside_, name)) {
        tunnel_.reset();
        NL_TRY_VOID(netlink::delete_link(host_, name));
        NL_TRY_VOID(check_udp_port(port));
        // WireGuard's UDP socket stays in the namespace where the interface was created.
        if (!netlink::add_link(host_, name, "wireguard")) {
            NL_TRY_VOID(start_userspace_tunnel(name, directory));
            // The daemon looks for its interface while it starts, so wait until it responds.
            if (const auto started = open_userspace_tunnel(name)->statistics(); !started) {
                return std::unexpected(started.error());
            }
        }
        NL_TRY(const auto created, netlink::find_link(host_, name));
        NL_TRY_VOID(netlink::move_link(host_, created.index, descriptor(), name));
    }
    NL_TRY(auto link, netlink::find_link(inside_, name));
    if (!tunnel_) {
        port_ = 0;
        NL_TRY_VOID(io::in_net_namespace(descriptor(), [&]() -> Result<void> {
            NL_TRY(
                tunnel_,
                link.kind == "wireguard" ? open_kernel_tunnel(name) : open_userspace_tunnel(name)
            );
            return {};
        }));
    }
    return link;
}

Result<void> Router::configure(
    const Settings& settings, const Bytes& private_key, const std::string& directory
) {
    NL_TRY(const auto link, ensure_tunnel(settings.port, directory));
    if (port_ != settings.port) {
        NL_TRY_VOID(tunnel_->configure(private_key, settings.port));
        port_ = settings.port;
    }
    NL_TRY_VOID(netlink::set_link_up(inside_, link.index, settings.mtu));
    NL_TRY_VOID(netlink::add_address(inside_, link.index, self_.router_address()));
    NL_TRY_VOID(netlink::replace_route(
        inside_, {.destination = range_.base, .bits = range_.bits, .link = link.index}
    ));
    for (const overlay::Address subnet : settings.subnets) {
        NL_TRY_VOID(
            netlink::replace_route(inside_, {.destination = subnet, .bits = overlay::kSubnetBits})
        );
    }
    for (const overlay::Address peer : settings.peers) {
        NL_TRY_VOID(netlink::replace_route(inside_, {.destination = peer, .link = link.index}));
    }
    return connect_host(settings.mtu);
}

Result<void> Router::connect_host(std::uint32_t mtu) {
    NL_TRY(const int link, connect(host_, kHostInterface, "host", self_.host_address(), mtu));
    // The rules let only calls to registered host ports take this route.
    return netlink::replace_route(
        inside_, {.bits = 0, .link = link, .gateway = self_.host_address()}
    );
}

Result<int> Router::connect(
    netlink::Socket& other,
    const std::string& other_name,
    const std::string& name,
    overlay::Address address,
    std::uint32_t mtu
) {
    if (!netlink::find_link(inside_, name) || !netlink::find_link(other, other_name)) {
        NL_TRY_VOID(netlink::delete_link(inside_, name));
        NL_TRY_VOID(netlink::delete_link(other, other_name));
        NL_TRY_VOID(netlink::add_veth(other, other_name, name, descriptor()));
    }
    const overlay::Address gateway = self_.router_address();
    NL_TRY(const auto near, netlink::find_link(inside_, name));
    NL_TRY(const auto far, netlink::find_link(other, other_name));
    NL_TRY_VOID(netlink::set_link_up(inside_, near.index, mtu));
    NL_TRY_VOID(netlink::set_link_up(other, far.index, mtu));
    NL_TRY_VOID(netlink::add_address(inside_, near.index, gateway));
    NL_TRY_VOID(netlink::add_address(other, far.index, address));
    NL_TRY_VOID(netlink::replace_route(inside_, {.destination = address, .link = near.index}));
    NL_TRY_VOID(netlink::replace_route(
        other,
        {.destination = range_.base,
         .bits = range_.bits,
         .link = far.index,
         .gateway = gateway,
         .source = address}
    ));
    return near.index;
}

Result<void> Router::attach(int net_namespace, overlay::Address address, std::uint32_t mtu) {
    NL_TRY(auto socket, netlink_socket_in(net_namespace));
    if (const auto link = connect(
            socket, overlay::kAllocInterface, fmt::format("v{:08x}", address), address, mtu
        );
        !link) {
        return std::unexpected(link.error());
    }
    return {};
}

overlay::Address Router::attached_address(int net_namespace) {
    auto socket = netlink_socket_in(net_namespace);
    if (!socket) {
        return 0;
    }
    const auto link = netlink::find_link(*socket, overlay::kAllocInterface);
    for (const netlink::Route& route :
         netlink::list_routes(*socket).value_or(std::vector<netlink::Route>())) {
        if (link && route.link == link->index && route.gateway != 0) {
            return route.source;
        }
    }
    return 0;
}

}  // namespace nl::drivers
