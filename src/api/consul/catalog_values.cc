// Consul's objects, by the names that its HTTP API documents.
#include "api/access/access.h"
#include "api/consul/catalog_view.h"
#include "crypto/hash.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::api::consul {
namespace {

Value index_value(Index index) {
    return static_cast<std::int64_t>(std::max<std::uint64_t>(index.value, 1));
}

Value tag_values(const Instance& instance) {
    return Value::List(instance.row.tags.begin(), instance.row.tags.end());
}

/// The variables of a task's environment that the servers know too.
StringMap known_variables(const state::AllocView& alloc, const Instance& instance) {
    const model::Node& node = *instance.host.node;
    StringMap out{
        {"NOMAD_ALLOC_ID", alloc.id().str()},
        {"NOMAD_SHORT_ALLOC_ID", alloc.id().str().substr(0, 8)},
        {"NOMAD_ALLOC_NAME", alloc.name()},
        {"NOMAD_ALLOC_INDEX", std::to_string(alloc.name_index())},
        {"NOMAD_JOB_ID", alloc.job_id()},
        {"NOMAD_JOB_NAME", alloc.job().name},
        {"NOMAD_GROUP_NAME", alloc.task_group()},
        {"NOMAD_TASK_NAME", std::string(instance.task)},
        {"NOMAD_NAMESPACE", alloc.namespace_()},
        {"NOMAD_REGION", alloc.job().region},
        {"NOMAD_DC", node.datacenter},
        {"node.datacenter", node.datacenter},
        {"node.unique.id", node.id.str()},
        {"node.unique.name", node.name},
        {"node.class", node.node_class},
        {"node.pool", node.node_pool},
    };
    const auto add = [&](const std::string& prefix, const StringMap& values) {
        for (const auto& [key, value] : values) {
            out[prefix + key] = value;
        }
    };
    add("attr.", node.attributes);
    add("meta.", node.meta);
    add("NOMAD_META_", alloc.job().meta);
    add("NOMAD_META_", alloc.group().meta);
    for (const model::Task& task : alloc.group().tasks) {
        if (task.name == instance.task) {
            add("NOMAD_META_", task.meta);
        }
    }
    if (const model::AllocatedResources* resources = alloc.own_resources();
        resources != nullptr && resources->shared) {
        for (const auto& port : resources->shared->ports) {
            const std::string address = fmt::format("{}:{}", port.host_ip, port.value);
            out["NOMAD_PORT_" + port.label] = std::to_string(port.to > 0 ? port.to : port.value);
            out["NOMAD_HOST_PORT_" + port.label] = std::to_string(port.value);
            out["NOMAD_IP_" + port.label] = out["NOMAD_HOST_IP_" + port.label] = port.host_ip;
            out["NOMAD_ADDR_" + port.label] = out["NOMAD_HOST_ADDR_" + port.label] = address;
        }
    }
    return out;
}

/// A text of the instance's block with its `${...}` filled in; unknown ones stay.
std::string filled_in(const Context& c, const Instance& instance, std::string text) {
    const auto alloc = text.contains("${") ? c.state.alloc(instance.row.alloc_id) : std::nullopt;
    if (!alloc) {
        return text;
    }
    const StringMap variables = known_variables(*alloc, instance);
    for (std::size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at)) {
        const std::size_t end = text.find('}', at);
        const auto found = end == std::string::npos
                               ? variables.end()
                               : variables.find(text.substr(at + 2, end - at - 2));
        if (found == variables.end()) {
            at += 2;
        } else {
            text.replace(at, end + 1 - at, found->second);
            at += found->second.size();
        }
    }
    return text;
}

Value service_meta(const Context& c, const Instance& instance) {
    Value::Map out{{"external-source", "nomad"}};
    if (const model::Service* block = instance.block) {
        const bool canary =
            !block->canary_meta.empty() && c.state.alloc(instance.row.alloc_id)->canary();
        for (const auto& [key, value] : canary ? block->canary_meta : block->meta) {
            out.emplace(filled_in(c, instance, key), filled_in(c, instance, value));
        }
    }
    return out;
}

Value check_value(const Host& host, std::string id, std::string name, bool passes) {
    return Value::Map{
        {"Node", host.name},
        {"CheckID", std::move(id)},
        {"Name", std::move(name)},
        {"Status", passes ? "passing" : "critical"},
        {"Notes", ""},
        {"Output", ""},
        {"ServiceID", ""},
        {"ServiceName", ""},
        {"ServiceTags", Value::List()},
        {"Type", ""},
        {"Interval", ""},
        {"Timeout", ""},
        {"ExposedPort", 0},
        {"Definition", Value::Map()},
        {"CreateIndex", 1},
        {"ModifyIndex", 1},
    };
}

}  // namespace

Value node_value(const Context& c, const Host& host) {
    Value::Map meta;
    // Who sees a service learns where it runs, and no more of that node.
    if (host.node != nullptr && may_see(c, {policy::ObjectKind::Node})) {
        meta.insert(host.node->meta.begin(), host.node->meta.end());
        meta.emplace("nomad_datacenter", host.node->datacenter);
        meta.emplace("nomad_pool", host.node->node_pool);
        meta.emplace("nomad_class", host.node->node_class);
    }
    const std::string family = host.address.contains(':') ? "_ipv6" : "_ipv4";
    Value::Map tagged;
    for (const std::string network : {"lan", "wan"}) {
        tagged[network] = tagged[network + family] = host.address;
    }
    // A node's own modify index moves with much that is not shown here, and would wake readers.
    const Value index = index_value(host.node != nullptr ? host.node->create_index : Index());
    return Value::Map{
        {"ID", host.id.str()},
        {"Node", host.name},
        {"Address", host.address},
        {"Datacenter", datacenter_name(c)},
        {"TaggedAddresses", std::move(tagged)},
        {"Meta", std::move(meta)},
        {"CreateIndex", index},
        {"ModifyIndex", index},
    };
}

Value service_value(const Context& c, const Instance& instance) {
    const model::ServiceRegistration& row = instance.row;
    const model::Service* block = instance.block;
    const model::ServiceWeights weights =
        block != nullptr && block->weights ? *block->weights : model::ServiceWeights{1, 1};
    Value::Map tagged;
    if (block != nullptr) {
        for (const auto& [name, address] : block->tagged_addresses) {
            tagged[name] =
                Value::Map{{"Address", filled_in(c, instance, address)}, {"Port", row.port}};
        }
    }
    return Value::Map{
        {"ID", row.id},
        {"Service", row.service_name},
        {"Kind", ""},
        {"Tags", tag_values(instance)},
        {"Address", row.address},
        {"Port", row.port},
        {"Meta", service_meta(c, instance)},
        {"TaggedAddresses", std::move(tagged)},
        {"Weights",
         Value::Map{
             {"Passing", std::max<std::int64_t>(weights.passing, 1)}, {"Warning", weights.warning}
         }},
        {"EnableTagOverride", block != nullptr && block->enable_tag_override},
        {"Proxy", Value::Map()},
        {"Connect", Value::Map()},
        {"PeerName", ""},
        {"Datacenter", datacenter_name(c)},
        {"CreateIndex", index_value(row.create_index)},
        {"ModifyIndex", index_value(row.modify_index)},
    };
}

Value catalog_service_value(const Context& c, const Instance& instance) {
    Value flat = node_value(c, instance.host);
    Value::Map& out = *flat.as_map();
    out["NodeMeta"] = std::move(out["Meta"]);
    out.erase("Meta");
    Value service = service_value(c, instance);
    for (auto& [name, value] : *service.as_map()) {
        if (name.ends_with("Index")) {
            out[name] = std::move(value);
        } else if (name != "Datacenter" && name != "PeerName") {
            out[name == "Service" ? "ServiceName" : "Service" + name] = std::move(value);
        }
    }
    return flat;
}

Value node_check_value(const Host& host) {
    Value check = check_value(host, "serfHealth", "Serf Health Status", host.alive);
    (*check.as_map())["Output"] =
        host.alive ? "Agent alive and reachable" : "Agent not live or unreachable";
    return check;
}

Value::List service_check_values(const Context& c, const Instance& instance) {
    const model::ServiceRegistration& row = instance.row;
    Value::List out;
    // The catalogue knows one result for all checks of an instance.
    const auto add = [&](const model::ServiceCheck& check) {
        out.push_back(check_value(
            instance.host,
            "_nomad-check-" + hex_encode(crypto::sha256(fmt::format("{} {}", row.id, out.size()))),
            check.name.empty() ? fmt::format("service: \"{}\" check", row.service_name)
                               : filled_in(c, instance, check.name),
            !row.unhealthy
        ));
        Value::Map& fields = *out.back().as_map();
        fields["Notes"] = check.notes;
        fields["ServiceID"] = row.id;
        fields["ServiceName"] = row.service_name;
        fields["ServiceTags"] = tag_values(instance);
        fields["Type"] = check.type == "script" ? "ttl" : check.type;
        fields["Interval"] = to_string(check.interval);
        fields["Timeout"] = to_string(check.timeout);
        fields["CreateIndex"] = index_value(row.create_index);
        fields["ModifyIndex"] = index_value(row.modify_index);
    };
    if (instance.block != nullptr) {
        std::ranges::for_each(instance.block->checks, add);
    }
    if (out.empty() && row.unhealthy) {
        add({});
    }
    return out;
}

}  // namespace nl::api::consul
