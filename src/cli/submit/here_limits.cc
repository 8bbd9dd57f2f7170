#include "cli/submit/here_limits.h"

#include "cli/output/format.h"
#include "model/job/resources.h"
#include "model/runs/stored_inputs.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <array>
#include <limits>

namespace nl::cli {
namespace {

/// Default items leave this much to other jobs, or a quarter of the free memory if that is less.
constexpr std::int64_t kSpareMemoryMb = 512;
constexpr std::int64_t kSpareMemoryDivisor = 4;
/// The defaults and the minimum of any task.
constexpr std::int64_t kTaskMemoryMb = 300;
constexpr std::int64_t kTaskMemoryMbMin = 10;
constexpr std::int64_t kNoItemLimit = std::numeric_limits<std::int32_t>::max();

bool takes_items(const model::SubmitterNode& node) {
    return node.ready && !node.ineligible;
}

std::int64_t cores_of_node(const model::SubmitterNode& node) {
    return std::max<std::int64_t>(node.cores, 1);
}

std::int64_t free_memory_mb(const model::SubmitterNode& node) {
    return std::max<std::int64_t>(node.free_memory_mb, 0);
}

std::int64_t memory_limit_per_core(const model::SubmitterNode& node) {
    return free_memory_mb(node) / cores_of_node(node);
}

std::int64_t memory_reserved_per_core(const model::SubmitterNode& node) {
    const std::int64_t free = free_memory_mb(node);
    return (free - std::min(kSpareMemoryMb, free / kSpareMemoryDivisor)) / cores_of_node(node);
}

/// Leaves out the nodes that are unavailable or full, unless no other node remains.
std::vector<model::SubmitterNode> nodes_that_set_defaults(std::vector<model::SubmitterNode> nodes) {
    if (std::ranges::any_of(nodes, takes_items)) {
        std::erase_if(nodes, [](const model::SubmitterNode& node) { return !takes_items(node); });
    }
    const std::int64_t most =
        memory_limit_per_core(std::ranges::max(nodes, {}, memory_limit_per_core));
    std::erase_if(nodes, [&](const model::SubmitterNode& node) {
        return memory_limit_per_core(node) < std::min(kTaskMemoryMb, most / 2);
    });
    return nodes;
}

std::int64_t millicores_of_task(const model::Resources& resources) {
    const std::int64_t fraction = resources.millicores;
    return fraction > 0 ? fraction : resources.cores * model::kMillicoresPerCore;
}

void set_default_memory(ItemLimits& limits, std::int64_t limit_mb, std::int64_t reserved_mb) {
    limits.memory_mb = std::max(limit_mb, model::kItemMemoryMbMin);
    limits.reserved_memory_mb = std::max(reserved_mb, kTaskMemoryMbMin);
}

std::int64_t items_within(std::int64_t available, std::int64_t each) {
    return each > 0 ? std::max<std::int64_t>(available, 0) / each : kNoItemLimit;
}

}  // namespace

ItemLimits with_default_memory(ItemLimits limits, const std::vector<model::SubmitterNode>& nodes) {
    if (limits.memory_mb) {
        return limits;
    }
    std::int64_t limit = kNoItemLimit;
    std::int64_t reserved = kNoItemLimit;
    std::int64_t cores_max = 1;
    for (const model::SubmitterNode& node : nodes_that_set_defaults(nodes)) {
        limit = std::min(limit, memory_limit_per_core(node));
        reserved = std::min(reserved, memory_reserved_per_core(node));
    }
    for (const model::SubmitterNode& node : nodes) {
        cores_max = std::max(cores_max, cores_of_node(node));
    }
    const std::int64_t millicores = limits.millicores.value_or(
        std::min(limits.cpus.value_or(1), cores_max) * model::kMillicoresPerCore
    );
    set_default_memory(
        limits,
        limit * millicores / model::kMillicoresPerCore,
        reserved * millicores / model::kMillicoresPerCore
    );
    // A node whose items cannot share cores would make the reservation the limit.
    if (!std::ranges::all_of(nodes, [](const model::SubmitterNode& node) {
            return node.shares_cores;
        })) {
        limits.reserved_memory_mb.reset();
    }
    return limits;
}

ItemLimits with_rescaled_memory(ItemLimits limits, const model::Task& task) {
    const model::Resources resources = task.resources ? *task.resources : model::Resources{};
    const std::int64_t before = millicores_of_task(resources);
    const bool has_default_memory = !limits.memory_mb && resources.memory_max_mb > 0;
    const bool changes_fraction =
        limits.cpus && before > 0 && (limits.millicores || before < model::kMillicoresPerCore);
    if (has_default_memory && changes_fraction) {
        const std::int64_t after =
            limits.millicores.value_or(*limits.cpus * model::kMillicoresPerCore);
        const std::int64_t reserved = resources.memory_mb * after / before;
        // The earlier limit may have been raised to the minimum, which does not scale.
        const std::int64_t limit = resources.memory_max_mb * after / before;
        set_default_memory(limits, std::min(limit, 2 * reserved), reserved);
    }
    return limits;
}

std::string unreachable_parallelism(
    const model::TaskGroup& group, const std::vector<model::SubmitterNode>& nodes
) {
    const model::Task& task = group.tasks.at(0);
    const model::Resources resources = task.resources ? *task.resources : model::Resources{};
    const std::int64_t wanted = std::min(
        group.max_parallel,
        std::max(std::ssize(Doc(group.each).list()), model::stored_inputs_count(group.each))
    );
    constexpr std::array kFlags{"-cpus", "-memory", "-gpus"};
    // How many items would fit if only the resource of each flag counted, and how many do.
    std::array<std::int64_t, kFlags.size()> by_flag{};
    std::array<bool, kFlags.size()> is_tightest{};
    std::int64_t total = 0;
    std::int64_t cores = 0;
    for (const model::SubmitterNode& node : nodes) {
        // Servers that do not report the disk do not report the GPUs either.
        if (!takes_items(node) || !node.free_disk_mb) {
            continue;
        }
        const std::int64_t fraction = node.shares_cores ? resources.millicores : 0;
        const std::array<std::int64_t, kFlags.size()> fits{
            items_within(node.free_cores, resources.cores) *
                (fraction > 0 ? model::kMillicoresPerCore / fraction : 1),
            items_within(node.free_memory_mb, resources.memory_mb),
            items_within(node.gpus, resources.devices.empty() ? 0 : resources.devices.front().count)
        };
        const std::int64_t least = std::ranges::min(fits);
        total += least;
        cores += node.shares_cores ? node.free_cores : 0;
        for (std::size_t i = 0; i < kFlags.size(); ++i) {
            by_flag.at(i) += fits.at(i);
            is_tightest.at(i) = is_tightest.at(i) || fits.at(i) == least;
        }
    }
    // If nothing fits, the queue says why.
    if (total == 0 || total >= wanted) {
        return "";
    }
    std::vector<std::string> flags;
    for (std::size_t i = 0; i < kFlags.size(); ++i) {
        // A lower -cpus also lowers the default memory.
        const bool follows_cpus = i == 1 && !flags.empty() && resources.memory_max_mb > 0;
        if (!follows_cpus && (by_flag.at(i) < wanted || is_tightest.at(i))) {
            flags.emplace_back(kFlags.at(i));
        }
    }
    std::string message = fmt::format(
        "The nodes have room for only {} of {} items at a time. To run more, lower {}.",
        total,
        wanted,
        join(flags, " and ")
    );
    constexpr std::int64_t kPercent = 100;
    const std::int64_t items_per_core = cores > 0 ? (wanted + cores - 1) / cores : 0;
    if (by_flag[0] < wanted && items_per_core > 1 && items_per_core <= kPercent) {
        message += fmt::format(
            " For work that mostly waits, pass -cpus 0.{:02}.", kPercent / items_per_core
        );
    }
    return message;
}

}  // namespace nl::cli
