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
    /// Returns false if the instance is on the private network, but the tunnel does not reach it.
    bool apply(model::ServiceRegistration& row) const;
    /// Returns the name of a node on the private network, or "".
    std::string name_of(const Uuid& node) const;
    friend bool operator==(const TunnelRoutes&, const TunnelRoutes&) = default;

private:
    struct Host {
        std::string name;
        Address address{};
        std::vector<Address> host_addresses;
        bool is_linked{};
        bool is_firewalled{};
        friend bool operator==(const Host&, const Host&) = default;
    };
    /// A node that has turned the network off has no record, and so is not among these.
    std::map<Uuid, Host> hosts_;
};

}  // namespace nl::overlay
