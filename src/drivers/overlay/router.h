#pragma once
// A node's router: a network namespace with the WireGuard interface, a veth pair to the host and
// one to each allocation. The host's firewall cannot interfere with its rules, and it keeps
// forwarding while no agent runs. All calls block, and none is thread-safe.

#include "drivers/overlay/tunnel.h"

namespace nl::drivers {

class Router {
public:
    struct Settings {
        overlay::Port port{};
        std::uint32_t mtu{};
        std::vector<overlay::Address> subnets;
        /// The addresses of the peers that connect through this node.
        std::vector<overlay::Address> peers;
        friend bool operator==(const Settings&, const Settings&) = default;
    };

    Router() = default;
    Router(const Router&) = delete;
    Router& operator=(const Router&) = delete;
    ~Router();

    /// Adopts the router that an earlier agent of this node created, or replaces any other.
    /// Errors: AlreadyExists if another running agent owns it.
    static Result<std::unique_ptr<Router>> open(
        const overlay::Node& self, const overlay::Cidr& range
    );
    /// Removes the host's router and its interfaces, unless a Router object is using them.
    static Result<void> remove();

    /// Returns whether this is the router that open() would return.
    bool serves(const overlay::Node& self, const overlay::Cidr& range) const;
    bool was_adopted() const { return adopted_; }
    int descriptor() const { return namespace_.get(); }
    io::netlink::Socket& netfilter() { return netfilter_; }
    /// Valid after configure() has succeeded.
    Tunnel& tunnel() { return *tunnel_; }

    /// Creates whichever interfaces and routes are missing. Load the rules first.
    Result<void> configure(
        const Settings& settings, const Bytes& private_key, const std::string& directory
    );
    /// Restores the host's interface and route, which network managers sometimes remove.
    Result<void> connect_host(std::uint32_t mtu);
    /// Connects an allocation's namespace, or updates its MTU.
    Result<void> attach(int net_namespace, overlay::Address address, std::uint32_t mtu);
    /// Returns the private address that a namespace already has, or 0.
    static overlay::Address attached_address(int net_namespace);

private:
    Result<io::netlink::Link> ensure_tunnel(overlay::Port port, const std::string& directory);
    /// Returns the index of the router's end.
    Result<int> connect(
        io::netlink::Socket& other,
        const std::string& other_name,
        const std::string& name,
        overlay::Address address,
        std::uint32_t mtu
    );

    overlay::Node self_;
    overlay::Cidr range_;
    bool adopted_{false};
    io::UniqueFd lock_;
    io::UniqueFd namespace_;
    io::netlink::Socket host_;
    io::netlink::Socket inside_;
    io::netlink::Socket netfilter_;
    std::unique_ptr<Tunnel> tunnel_;
    overlay::Port port_{0};
};

}  // namespace nl::drivers
