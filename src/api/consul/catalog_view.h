#pragma once
// The nodes, servers and services of a state as Consul's catalogue has them, as far as the caller
// may see them. Valid while the context is. Internal to api/consul.

#include "api/context.h"
#include "api/handling/reading.h"
#include "base/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api::consul {

/// A node of Consul: one of ours, or a server that is none.
struct Host {
    Uuid id;
    std::string name;
    std::string address;
    bool alive = true;
    /// Null for a server alone.
    const model::Node* node = nullptr;
    /// Null for a node alone.
    const Peer* server = nullptr;
};

struct Instance {
    Host host;
    /// Of the agents' own services: made up, without an allocation.
    model::ServiceRegistration row;
    /// What the job says of it, and the task that does; null and "" where there is none.
    const model::Service* block = nullptr;
    std::string_view task{};
};

/// By name; of two with one name the one that is alive.
std::vector<Host> visible_hosts(const Context& c);
/// Each of these by node and id.
std::vector<Instance> all_instances(const Context& c);
std::vector<Instance> instances_named(const Context& c, std::string_view name);
std::vector<Instance> instances_on(const Context& c, const Host& host);
/// Whether it is a name under which the agents themselves are listed.
bool is_agent_service(std::string_view name);

std::string datacenter_name(const Context& c);
/// Without port and brackets, and the port.
std::pair<std::string, std::int64_t> split_address(std::string_view address);

// Consul's objects.
Value node_value(const Context& c, const Host& host);
Value service_value(const Context& c, const Instance& instance);
/// Node and service in one flat object, as `catalog/service` has them.
Value catalog_service_value(const Context& c, const Instance& instance);
Value node_check_value(const Host& host);
Value::List service_check_values(const Context& c, const Instance& instance);

}  // namespace nl::api::consul
