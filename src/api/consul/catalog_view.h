#pragma once
// The nodes, servers and services of a state as Consul's catalogue has them, as far as the caller
// may see them. Valid while the context is. Internal to api/consul.

#include "api/context.h"
#include "api/handling/reading.h"
#include "base/value.h"
#include "server/nodes/consul_instance.h"

#include <optional>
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
    /// Made when first asked for: most reads of all instances need only their rows.
    mutable std::optional<server::DescribedInstance> description{};

    const server::DescribedInstance& described(const Context& c) const;
};

/// By name; of two with one name the one that is alive.
std::vector<Host> visible_hosts(const Context& c);
/// Each of these by node and id.
std::vector<Instance> all_instances(const Context& c);
std::vector<Instance> instances_named(const Context& c, std::string_view name);
std::vector<Instance> instances_on(const Context& c, const Host& host);

std::string datacenter_name(const Context& c);
StringMap node_meta(const Context& c, const Host& host);

// Consul's objects.
using JsonTexts = std::vector<std::string>;
std::string node_json(const Context& c, const Host& host);
std::string service_json(const Context& c, const Instance& instance);
/// Node and service in one flat object, as `catalog/service` has them.
std::string catalog_service_json(const Context& c, const Instance& instance);
std::string node_check_json(const Host& host);
JsonTexts service_checks_json(const Context& c, const Instance& instance);
std::string list_json(const JsonTexts& items);
/// One of these texts, for a filter or to be taken apart.
Value value_of_json(std::string_view json);

}  // namespace nl::api::consul
