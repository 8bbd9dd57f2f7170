#pragma once
// An index of the references between a project's services, built once so that converting a service
// does not scan all the others.

#include "compose/reading/node.h"

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

/// An index of a project's services and the references between them. It points into the `services`
/// node that it was built from.
class ServiceIndex {
public:
    struct Address {
        const Node* owner;
        std::string text;
    };

    ServiceIndex() = default;
    explicit ServiceIndex(const Node& services);

    /// Looks up a service by name. Returns null if there is no such service.
    const Node* find(std::string_view name) const;
    /// Returns the service that "service:NAME" or "container:NAME" refers to; "" for anything else.
    std::string referred_by(std::string_view mode) const;
    /// The fixed addresses of all services, in file order.
    const std::vector<Address>& addresses() const { return addresses_; }
    /// Returns the service that has this fixed address, or null.
    const Node* owner_of(std::string_view address) const;
    /// Returns the names by which other containers reach the service, its own first.
    std::vector<std::string> names_of(const Node& service) const;
    /// Whether another service joins its IPC namespace.
    bool shares_ipc(std::string_view service) const { return ipc_shared_.contains(service); }

private:
    using Services = std::map<std::string, const Node*, std::less<>>;

    void add_references(const Node& service);

    Services by_name_;
    Services by_container_name_;
    Services by_address_;
    std::vector<Address> addresses_;
    std::map<std::string, std::vector<std::string>, std::less<>> aliases_;
    std::set<std::string, std::less<>> ipc_shared_;
};

}  // namespace nl::compose
