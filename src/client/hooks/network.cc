// How the task joins its allocation's network: namespace, ports, names.

#include "base/strings.h"
#include "client/environment/localhost_ports.h"
#include "client/hooks/task_hooks.h"
#include "overlay/jobs.h"

namespace nl::client {
namespace {

/// Returns the private network's resolver for a container in Docker's default network, unless the
/// task has its own network or DNS settings.
Box<model::DNSConfig> private_resolver(const model::Task& task, const model::Node& node) {
    const auto resolver = node.attributes.find(overlay::kResolverAttribute);
    const auto searches = node.attributes.find(overlay::kSearchAttribute);
    if (resolver == node.attributes.end() || searches == node.attributes.end() ||
        task.driver != "docker" || std::ranges::any_of(task.config, [](const auto& option) {
            return option.first == "network_mode" || option.first.starts_with("dns");
        })) {
        return {};
    }
    Box<model::DNSConfig> out;
    out.ensure().servers = {resolver->second};
    for (const std::string_view domain : strings::split(searches->second, ",")) {
        out->searches.emplace_back(domain);
    }
    return out;
}

/// Returns the DNS options in a container's config. Engines reject them for a container that joins
/// the allocation's network, so they take the way of the group's dns block.
Box<model::DNSConfig> resolver_of_container(const model::Task& task) {
    const auto list = [&](const char* option) {
        std::vector<std::string> out;
        const auto found = task.config.find(option);
        if (found != task.config.end() && found->second.as_list() != nullptr) {
            for (const Value& item : *found->second.as_list()) {
                if (const std::string* text = item.as_string()) {
                    out.push_back(*text);
                }
            }
        }
        return out;
    };
    model::DNSConfig dns;
    dns.servers = list(task.config.contains("dns_servers") ? "dns_servers" : "dns");
    dns.searches = list("dns_search_domains");
    dns.options = list("dns_options");
    Box<model::DNSConfig> out;
    if ((task.driver == "docker" || task.driver == "podman") && dns != model::DNSConfig{}) {
        out = std::move(dns);
    }
    return out;
}

class NetworkHook final : public TaskHook {
public:
    std::string_view name() const override { return "network"; }

    HookResult prestart(TaskHookContext& c) override {
        TaskNetwork& network = c.spec.network;
        network = {};
        if (!c.group.networks.empty()) {
            const model::NetworkResource& wanted = c.group.networks.front();
            network.mode = wanted.mode;
            network.hostname = c.env.expand(wanted.hostname);
            network.dns = wanted.dns;
            if (network.dns) {
                c.env.expand_in(*network.dns);
            }
        }
        if (c.network == nullptr && !network.dns) {
            network.dns = private_resolver(c.task, c.node);
        }
        if (c.network != nullptr) {
            network.net_ns = c.network->net_ns;
            network.sandbox = c.network->sandbox;
            network.ip = c.network->status.address;
            if (auto own = resolver_of_container(c.task);
                own && !network.dns && (!own->servers.empty() || c.network->status.dns)) {
                c.env.expand_in(*own);
                network.dns = std::move(own);
            }
            if (!network.dns && c.network->status.dns) {
                network.dns = c.network->status.dns;
            }
            if (network.dns && network.dns->servers.empty() && c.network->status.dns) {
                // A block that only adds domains or options.
                network.dns->servers = c.network->status.dns->servers;
            }
        }
        for (const model::AllocatedPortMapping& port : ports_to_map(c.alloc, c.group)) {
            network.ports.push_back({port.label, port.value, port.to, port.host_ip, false});
        }
        // Ports of a network that the task itself asks for, as older jobs do.
        if (c.alloc.allocated_resources) {
            const auto at = c.alloc.allocated_resources->tasks.find(c.task.name);
            if (at != c.alloc.allocated_resources->tasks.end()) {
                for (const model::NetworkResource& own : at->second.networks) {
                    for (const auto* ports : {&own.reserved_ports, &own.dynamic_ports}) {
                        for (const model::Port& port : *ports) {
                            network.ports.push_back({port.label, port.value, port.to, own.ip, true}
                            );
                        }
                    }
                }
            }
        }
        return std::vector<FileWork>{};
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_network_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<NetworkHook>();
}

}  // namespace nl::client
