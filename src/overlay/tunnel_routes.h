#pragma once
// Decides whether a node's load balancer reaches an instance through the private network.

#include "model/service_registration.h"
#include "overlay/view.h"

namespace nl::overlay {

class TunnelRoutes {
public:
    /// For a node without the private network.
    TunnelRoutes() = default;
    /// `linked` are the other nodes that the tunnel has reached.
    TunnelRoutes(const View& view, const std::set<Uuid>& linked);

    /// Sets the private address and port if the tunnel is to be used, and clears them otherwise.
    void apply(model::ServiceRegistration& row) const;
    /// Returns the name of the node on the private network that has this host address, or "".
    /// Traffic to it should take the tunnel.
    std::string node_at(const std::string& address) const;
    friend bool operator==(const TunnelRoutes&, const TunnelRoutes&) = default;

private:
    struct Host {
        Address address{};
        /// The addresses whose ports can be reached through it.
        std::set<std::string> bound;
        friend bool operator==(const Host&, const Host&) = default;
    };
    std::map<Uuid, Host> hosts_;
    /// The names of nodes by host address.
    std::map<std::string, std::string> names_;
};

}  // namespace nl::overlay
