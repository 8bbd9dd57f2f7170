#include "overlay/protected_ports.h"

#include "overlay/jobs.h"
#include "routing/network.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace nl::overlay {
namespace {

// The chain runs before address translation, so it covers mapped ports and the host network alike.
// Only the first packet of a connection is dropped, which spares replies to the node's own calls.
constexpr std::string_view kPortGuardTable = R"(table inet {table} {{
  chain guard {{
    type filter hook prerouting priority -150;
    tcp flags & (syn | ack) == syn tcp dport {{ {ports} }} fib daddr type local jump callers
  }}
  chain callers {{
    iifname {{ "lo", "nomad-net", "docker0", "podman0" }} accept
    iifname "{bridge}" accept
{balancers}    drop
  }}
}}
)";

bool is_protected_site(const model::ServicePublish& publish) {
    return !publish.basic_auth.empty() || !publish.allow_ips.empty();
}

}  // namespace

std::set<std::string> protected_port_labels(const model::TaskGroup& group) {
    std::set<std::string> out;
    const auto add = [&](const std::vector<model::NetworkResource>& networks, const auto& label) {
        for (const model::NetworkResource& network : networks) {
            if (std::ranges::count(network.dynamic_ports, label, &model::Port::label) > 0) {
                out.insert(label);
            }
        }
    };
    for (const model::Service* service : services_of(group)) {
        if (std::ranges::none_of(service->publish, is_protected_site)) {
            continue;
        }
        add(group.networks, service->port_label);
        for (const model::Task& task : group.tasks) {
            if (task.resources) {
                add(task.resources->networks, service->port_label);
            }
        }
    }
    return out;
}

std::set<std::int64_t> protected_host_ports(const model::Allocation& alloc) {
    if (!alloc.job || !alloc.allocated_resources) {
        return {};
    }
    const auto& groups = alloc.job->task_groups;
    const auto group = std::ranges::find(groups, alloc.task_group, &model::TaskGroup::name);
    if (group == groups.end()) {
        return {};
    }
    const std::set<std::string> labels = protected_port_labels(*group);
    std::set<std::int64_t> out;
    const auto add = [&](const auto& port, const std::string& address) {
        if (labels.contains(port.label) && !address.starts_with("127.") && address != "::1") {
            out.insert(port.value);
        }
    };
    if (alloc.allocated_resources->shared) {
        for (const model::AllocatedPortMapping& port : alloc.allocated_resources->shared->ports) {
            add(port, port.host_ip);
        }
    }
    for (const auto& [name, task] : alloc.allocated_resources->tasks) {
        for (const model::NetworkResource& network : task.networks) {
            for (const model::Port& port : network.dynamic_ports) {
                add(port, network.ip);
            }
        }
    }
    return out;
}

std::string port_guard_script(
    const Uuid& node,
    const std::string& bridge,
    const std::set<std::int64_t>& ports,
    const std::vector<std::string>& balancers
) {
    const std::string table = "nomad_sites_" + node.str().substr(0, 8);
    std::string out = fmt::format("add table inet {0}\ndelete table inet {0}\n", table);
    if (ports.empty()) {
        return out;
    }
    std::string rules;
    for (const std::string& address : balancers) {
        // Other nodes report these, so nothing but an address may get into the script.
        if (routing::parse_ip(address)) {
            rules += fmt::format(
                "    {} saddr {} accept\n", address.contains(':') ? "ip6" : "ip", address
            );
        }
    }
    return out + fmt::format(
                     fmt::runtime(kPortGuardTable),
                     fmt::arg("table", table),
                     fmt::arg("ports", fmt::format("{}", fmt::join(ports, ", "))),
                     fmt::arg("bridge", bridge),
                     fmt::arg("balancers", rules)
                 );
}

}  // namespace nl::overlay
