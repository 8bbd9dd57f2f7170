#pragma once
// What of a chosen node an allocation gets by name: ports, cpu cores, device instances. Decides on
// one node only, from what its live allocations hold; a node that cannot give everything says which
// dimension is used up.

#include "base/rng.h"
#include "model/allocation/allocation.h"
#include "model/job/job.h"
#include "model/node.h"
#include "sched/feasible/regex_adapter.h"

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

inline constexpr std::int64_t kDefaultMinDynamicPort = 20000;
inline constexpr std::int64_t kDefaultMaxDynamicPort = 32000;

/// Whether the group needs more of a node than amounts.
bool needs_assignment(const model::TaskGroup& group);
std::int64_t cores_asked(const model::TaskGroup& group);
/// The cpu one of the node's cores stands for, in MHz; 0 if the node has no cores to reserve.
std::int64_t cpu_per_core(const model::Node& node);
/// The group's cores in thousandths, or only the fraction that an item of `job submit -here` needs.
std::int64_t millicores_asked(const model::TaskGroup& group);

/// What is taken on a node, by name. Small sorted lists: a node has few allocations.
class NodeUse {
public:
    /// With `gives_item_cores`, tasks of `job submit -here` get model::ItemCores.
    explicit NodeUse(const model::Node& node, bool gives_item_cores = false);
    void add(const model::AllocatedResources& resources);

    /// The group's resources on this node with everything named. Ports are drawn from `rng`.
    /// Error: the dimension that is used up, as AllocMetric::dimension_exhausted names it.
    std::expected<model::AllocatedResources, std::string> assign(
        const model::TaskGroup& group, model::AllocatedResources base, RegexCache& regexes, Rng& rng
    ) const;

    /// Returns true if enough of the node's cores are free for the group.
    bool has_cores_for(const model::TaskGroup& group) const;

    /// What of a device instance is free, in percent.
    std::int64_t free_of(const model::NodeDeviceResource& device, const model::NodeDevice& instance)
        const;

    /// Whether two allocations hold one port, core or more of a device than there is: a plan made
    /// from an older state may not be carried out.
    bool conflicts(const model::AllocatedResources& resources) const;

private:
    struct Address {
        std::string ip;
        std::string device;
        std::string network;
        /// Sorted.
        std::vector<std::uint16_t> taken;
    };

    /// What one assignment has given of each address already.
    using Given = std::map<std::string_view, std::vector<std::uint16_t>>;

    /// A port of the group's network, on the first address of its host network that has it free.
    std::expected<const Address*, std::string> place_port(
        model::Port& port, bool fixed, Given& given, Rng& rng
    ) const;
    /// A network that a task itself asks for, as jobs did before groups had networks.
    std::expected<void, std::string> assign_task_network(
        model::NetworkResource& network, Given& given, Rng& rng
    ) const;
    bool has_bandwidth(const model::NetworkResource& asked, const std::string& device) const;
    std::expected<std::vector<std::int64_t>, std::string> pick_cores(
        std::span<const std::int64_t> free, const model::Resources& asked
    ) const;
    /// Returns the fullest core that has other fractions and room for this one.
    std::optional<std::int64_t> core_for_fraction(std::int64_t millicores) const;
    bool conflicts(const model::AllocatedCpuResources& cpu) const;
    std::expected<void, std::string> assign_ports(
        const model::TaskGroup& group, model::AllocatedResources& out, Rng& rng
    ) const;
    std::expected<void, std::string> assign_cores(
        const model::TaskGroup& group, model::AllocatedResources& out
    ) const;
    std::expected<void, std::string> assign_devices(
        const model::TaskGroup& group, model::AllocatedResources& out, RegexCache& regexes
    ) const;

    const model::Node* node_;
    bool gives_item_cores_;
    std::vector<Address> addresses_;
    /// Sorted.
    std::vector<std::int64_t> cores_;
    /// By core: the thousandths that items have of it.
    std::map<std::int64_t, std::int64_t> item_millicores_;
    /// By instance ("vendor/type/name/id"): what is taken, in percent.
    std::map<std::string, std::int64_t, std::less<>> devices_;
    /// By network device: what tasks' own networks reserved, in Mbit/s.
    std::map<std::string, std::int64_t> bandwidth_;
};

}  // namespace nl::sched
