#include "sched/assign/assign.h"

#include "base/check.h"
#include "model/allocation/device_share.h"
#include "model/runs/submission.h"
#include "sched/assign/devices.h"
#include "sched/assign/ports.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

namespace nl::sched {
namespace {

std::optional<std::int64_t> parse_port(std::string_view text) {
    std::int64_t port = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
    if (error != std::errc{} || end != text.data() + text.size() || port < 0 || port > kMaxPort) {
        return std::nullopt;
    }
    return port;
}

std::string device_key(
    std::string_view vendor, std::string_view type, std::string_view name, std::string_view id
) {
    return fmt::format("{}/{}/{}/{}", vendor, type, name, id);
}

/// "22,80,8500-8600"; what cannot be read is left out: the node's own agent has refused it.
void add_port_ranges(std::string_view text, std::vector<std::uint16_t>& out) {
    while (!text.empty()) {
        const auto comma = text.find(',');
        std::string_view item = text.substr(0, comma);
        text = comma == std::string_view::npos ? std::string_view{} : text.substr(comma + 1);
        while (item.starts_with(' ')) {
            item.remove_prefix(1);
        }
        while (item.ends_with(' ')) {
            item.remove_suffix(1);
        }
        const auto dash = item.find('-');
        const auto first = parse_port(item.substr(0, dash));
        const auto last =
            dash == std::string_view::npos ? first : parse_port(item.substr(dash + 1));
        if (first && last) {
            for (std::int64_t port = *first; port <= *last; ++port) {
                take_port(out, port);
            }
        }
    }
}

const std::vector<std::int64_t>* reservable_cores(const model::Node& node) {
    if (!node.node_resources || !node.node_resources->cpu) {
        return nullptr;
    }
    return &node.node_resources->cpu->reservable_cpu_cores;
}

std::int64_t millicores_of(const model::Resources& asked) {
    return asked.millicores > 0 ? asked.millicores : asked.cores * model::kMillicoresPerCore;
}

/// Returns what the item takes of each of its cores.
std::int64_t millicores_per_core(const model::ItemCores& item) {
    return std::min(item.millicores, model::kMillicoresPerCore);
}

}  // namespace

std::int64_t cores_asked(const model::TaskGroup& group) {
    std::int64_t cores = 0;
    for (const auto& task : group.tasks) {
        cores += task.resources ? task.resources->cores : 0;
    }
    return cores;
}

std::int64_t millicores_asked(const model::TaskGroup& group) {
    std::int64_t sum = 0;
    for (const auto& task : group.tasks) {
        sum += task.resources ? millicores_of(*task.resources) : 0;
    }
    return sum;
}

bool needs_assignment(const model::TaskGroup& group) {
    return !group.networks.empty() || cores_asked(group) > 0 ||
           std::ranges::any_of(group.tasks, [](const model::Task& task) {
               return task.resources &&
                      (!task.resources->devices.empty() || !task.resources->networks.empty());
           });
}

std::int64_t cpu_per_core(const model::Node& node) {
    if (!node.node_resources || !node.node_resources->cpu) {
        return 0;
    }
    const auto& cpu = *node.node_resources->cpu;
    return cpu.total_cpu_cores > 0 ? cpu.cpu_shares / cpu.total_cpu_cores : 0;
}

NodeUse::NodeUse(const model::Node& node, bool gives_item_cores)
    : node_(&node), gives_item_cores_(gives_item_cores) {
    std::vector<std::uint16_t> reserved;
    if (node.reserved_resources && node.reserved_resources->networks) {
        add_port_ranges(node.reserved_resources->networks->reserved_host_ports, reserved);
    }
    if (node.node_resources) {
        for (const auto& network : node.node_resources->node_networks) {
            for (const auto& address : network.addresses) {
                Address a{
                    address.address,
                    network.device,
                    address.alias.empty() ? std::string(kDefaultNetwork) : address.alias,
                    reserved
                };
                add_port_ranges(address.reserved_ports, a.taken);
                addresses_.push_back(std::move(a));
            }
        }
        if (addresses_.empty()) {
            for (const auto& network : node.node_resources->networks) {
                addresses_.push_back(
                    {network.ip, network.device, std::string(kDefaultNetwork), reserved}
                );
            }
        }
    }
    if (node.reserved_resources && node.reserved_resources->cpu) {
        for (const std::int64_t core : node.reserved_resources->cpu->reserved_cpu_cores) {
            insert_sorted(cores_, core);
        }
    }
}

void NodeUse::add(const model::AllocatedResources& resources) {
    const auto take = [&](std::string_view ip, std::int64_t port) {
        // A task that binds to the wildcard address holds the port on every address of its host
        // network. An address that the allocation does not name may be any of them.
        for (const Address& named : addresses_) {
            for (Address& a : addresses_) {
                if ((ip.empty() || named.ip == ip) && a.network == named.network) {
                    take_port(a.taken, port);
                }
            }
        }
    };
    if (resources.shared) {
        for (const auto& port : resources.shared->ports) {
            take(port.host_ip, port.value);
        }
    }
    for (const auto& [name, task] : resources.tasks) {
        for (const auto& network : task.networks) {
            for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
                for (const auto& port : *ports) {
                    take(network.ip, port.value);
                }
            }
            bandwidth_[network.device] += network.mbits;
        }
        if (task.cpu) {
            for (const std::int64_t core : task.cpu->reserved_cores) {
                insert_sorted(cores_, core);
            }
        }
        if (task.cpu && task.cpu->item_cores) {
            for (const std::int64_t core : task.cpu->item_cores->cores) {
                item_millicores_[core] += millicores_per_core(*task.cpu->item_cores);
            }
        }
        for (const auto& device : task.devices) {
            for (const auto& id : device.device_ids) {
                const model::DeviceShare share = model::device_share(id);
                devices_[device_key(device.vendor, device.type, device.name, share.name)] +=
                    share.percent;
            }
        }
    }
}

bool NodeUse::conflicts(const model::AllocatedCpuResources& cpu) const {
    const std::int64_t needed =
        cpu.item_cores ? millicores_per_core(*cpu.item_cores) : model::kMillicoresPerCore;
    const auto lacks_room = [&](std::int64_t core) {
        const auto used = item_millicores_.find(core);
        return has_sorted(cores_, core) ||
               (used != item_millicores_.end() && used->second + needed > model::kMillicoresPerCore);
    };
    return std::ranges::any_of(cpu.item_cores ? cpu.item_cores->cores : cpu.reserved_cores, lacks_room);
}

bool NodeUse::conflicts(const model::AllocatedResources& resources) const {
    const auto collides = [&](std::string_view ip, std::int64_t port) {
        return std::ranges::any_of(addresses_, [&](const Address& a) {
            return (ip.empty() || a.ip == ip) && is_taken(a.taken, port);
        });
    };
    if (resources.shared) {
        for (const auto& port : resources.shared->ports) {
            if (!port.ignore_collision && collides(port.host_ip, port.value)) {
                return true;
            }
        }
    }
    for (const auto& [name, task] : resources.tasks) {
        for (const auto& network : task.networks) {
            for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
                if (std::ranges::any_of(*ports, [&](const model::Port& port) {
                        return collides(network.ip, port.value);
                    })) {
                    return true;
                }
            }
        }
        if (task.cpu && conflicts(*task.cpu)) {
            return true;
        }
        for (const auto& device : task.devices) {
            for (const auto& id : device.device_ids) {
                const model::DeviceShare share = model::device_share(id);
                const auto taken =
                    devices_.find(device_key(device.vendor, device.type, device.name, share.name));
                if (taken != devices_.end() &&
                    taken->second + share.percent > model::kWholeDevicePercent) {
                    return true;
                }
            }
        }
    }
    return false;
}

/// Cores of one NUMA node where the task wants that: of those that have enough, the one with the
/// fewest left, so that whole ones stay whole.
std::expected<std::vector<std::int64_t>, std::string> NodeUse::pick_cores(
    std::span<const std::int64_t> free, const model::Resources& asked
) const {
    const auto wanted = static_cast<std::size_t>(asked.cores);
    if (free.size() < wanted) {
        return std::unexpected("cores");
    }
    const std::string_view affinity =
        asked.numa ? std::string_view(asked.numa->affinity) : std::string_view("none");
    if (affinity == "prefer" || affinity == "require") {
        std::map<std::int64_t, std::int64_t> home;
        if (node_->node_resources && node_->node_resources->processors &&
            node_->node_resources->processors->topology) {
            for (const auto& core : node_->node_resources->processors->topology->cores) {
                home[core.id] = core.node_id;
            }
        }
        std::map<std::int64_t, std::vector<std::int64_t>> by_home;
        for (const std::int64_t core : free) {
            const auto at = home.find(core);
            by_home[at == home.end() ? 0 : at->second].push_back(core);
        }
        const std::vector<std::int64_t>* best = nullptr;
        for (const auto& [numa, cores] : by_home) {
            if (cores.size() >= wanted && (best == nullptr || cores.size() < best->size())) {
                best = &cores;
            }
        }
        if (best != nullptr) {
            return std::vector<std::int64_t>(
                best->begin(), best->begin() + static_cast<std::ptrdiff_t>(wanted)
            );
        }
        if (affinity == "require") {
            return std::unexpected("numa-cores");
        }
    }
    return std::vector<std::int64_t>(
        free.begin(), free.begin() + static_cast<std::ptrdiff_t>(wanted)
    );
}

std::optional<std::int64_t> NodeUse::core_for_fraction(std::int64_t millicores) const {
    std::optional<std::int64_t> best;
    std::int64_t most = 0;
    for (const auto& [core, used] : item_millicores_) {
        if (used > most && used + millicores <= model::kMillicoresPerCore && !has_sorted(cores_, core)) {
            best = core;
            most = used;
        }
    }
    return best;
}

std::expected<void, std::string> NodeUse::assign_cores(
    const model::TaskGroup& group, model::AllocatedResources& out
) const {
    if (cores_asked(group) == 0) {
        return {};
    }
    std::vector<std::int64_t> free;
    if (const auto* all = reservable_cores(*node_); all != nullptr) {
        for (const std::int64_t core : *all) {
            if (!has_sorted(cores_, core) && !item_millicores_.contains(core)) {
                insert_sorted(free, core);
            }
        }
    }
    for (const auto& task : group.tasks) {
        const std::int64_t wanted = task.resources ? task.resources->cores : 0;
        if (wanted <= 0) {
            continue;
        }
        const bool is_item = gives_item_cores_ && model::is_submitter_task(task);
        const std::int64_t millicores = millicores_of(*task.resources);
        auto picked = pick_cores(free, *task.resources);
        if (const auto shared = is_item ? core_for_fraction(millicores) : std::nullopt) {
            picked = std::vector{*shared};
        }
        if (!picked) {
            return std::unexpected(picked.error());
        }
        for (const std::int64_t core : *picked) {
            std::erase(free, core);
        }
        model::AllocatedCpuResources& cpu = out.tasks[task.name].cpu.ensure();
        if (is_item) {
            cpu.item_cores = model::ItemCores{
                .cores = std::move(*picked),
                .millicores = millicores,
                .cpu_shares = cpu_per_core(*node_) * millicores / model::kMillicoresPerCore
            };
            continue;
        }
        cpu.cpu_shares = cpu_per_core(*node_) * wanted;
        cpu.reserved_cores = std::move(*picked);
    }
    return {};
}

bool NodeUse::has_cores_for(const model::TaskGroup& group) const {
    model::AllocatedResources unused;
    return assign_cores(group, unused).has_value();
}

std::int64_t NodeUse::free_of(
    const model::NodeDeviceResource& device, const model::NodeDevice& instance
) const {
    if (!instance.healthy) {
        return 0;
    }
    const auto taken =
        devices_.find(device_key(device.vendor, device.type, device.name, instance.id));
    return model::kWholeDevicePercent - (taken == devices_.end() ? 0 : taken->second);
}

std::expected<void, std::string> NodeUse::assign_devices(
    const model::TaskGroup& group, model::AllocatedResources& out, RegexCache& regexes
) const {
    // What this group gets beside what is taken already.
    std::map<const model::NodeDevice*, std::int64_t> given;
    for (const auto& task : group.tasks) {
        if (!task.resources) {
            continue;
        }
        for (const auto& request : task.resources->devices) {
            const std::int64_t percent = model::device_share(request.name).percent;
            const auto count = static_cast<std::size_t>(std::max<std::int64_t>(request.count, 1));
            const model::NodeDeviceResource* best = nullptr;
            std::vector<const model::NodeDevice*> best_instances;
            double best_affinity = 0;
            bool any_matched = false;
            if (node_->node_resources) {
                for (const auto& device : node_->node_resources->devices) {
                    if (!device_matches(device, request, regexes)) {
                        continue;
                    }
                    any_matched = true;
                    std::vector<std::pair<std::int64_t, const model::NodeDevice*>> open;
                    for (const auto& instance : device.instances) {
                        const auto mine = given.find(&instance);
                        const std::int64_t free =
                            free_of(device, instance) - (mine == given.end() ? 0 : mine->second);
                        if (free >= percent) {
                            open.emplace_back(free, &instance);
                        }
                    }
                    if (open.size() < count) {
                        continue;
                    }
                    const double affinity = device_affinity(device, request, regexes);
                    if (best != nullptr && affinity <= best_affinity) {
                        continue;
                    }
                    // Where the least is left that is enough, so that whole ones stay whole.
                    std::ranges::stable_sort(open, {}, [](const auto& item) { return item.first; });
                    best = &device;
                    best_affinity = affinity;
                    best_instances.clear();
                    for (std::size_t i = 0; i < count; ++i) {
                        best_instances.push_back(open[i].second);
                    }
                }
            }
            if (best == nullptr) {
                return std::unexpected(
                    any_matched ? "devices: no instances available"
                                : "devices: no devices match request"
                );
            }
            std::vector<std::string> ids;
            for (const model::NodeDevice* instance : best_instances) {
                given[instance] += percent;
                ids.push_back(
                    percent == model::kWholeDevicePercent
                        ? instance->id
                        : fmt::format("{}:{}%", instance->id, percent)
                );
            }
            out.tasks[task.name].devices.push_back(
                {best->vendor, best->type, best->name, std::move(ids)}
            );
        }
    }
    return {};
}

std::expected<model::AllocatedResources, std::string> NodeUse::assign(
    const model::TaskGroup& group, model::AllocatedResources base, RegexCache& regexes, Rng& rng
) const {
    if (auto done = assign_cores(group, base); !done) {
        return std::unexpected(done.error());
    }
    if (auto done = assign_devices(group, base, regexes); !done) {
        return std::unexpected(done.error());
    }
    if (auto done = assign_ports(group, base, rng); !done) {
        return std::unexpected("network: " + done.error());
    }
    return base;
}

}  // namespace nl::sched
