#include "client/item_weight_scale.h"

#include <utility>

namespace nl::client {

void ItemWeightScale::add(const model::Allocation& alloc) {
    std::int64_t mhz = 0;
    if (alloc.allocated_resources) {
        // An item that shares cores has its MHz in its ItemCores instead.
        for (const auto& [name, task] : alloc.allocated_resources->tasks) {
            mhz += task.cpu ? task.cpu->cpu_shares : 0;
        }
    }
    total_mhz_ += mhz - std::exchange(reserved_mhz_[alloc.id], mhz);
}

void ItemWeightScale::remove(const Uuid& alloc) {
    if (const auto known = reserved_mhz_.find(alloc); known != reserved_mhz_.end()) {
        total_mhz_ -= known->second;
        reserved_mhz_.erase(known);
    }
}

std::optional<std::int64_t> ItemWeightScale::take_change(const model::Node& node) {
    if (!node.node_resources || !node.node_resources->cpu ||
        node.node_resources->cpu->total_cpu_cores <= 0) {
        return std::nullopt;
    }
    const auto& cpu = *node.node_resources->cpu;
    const std::int64_t scale = model::scaled_item_weight(
        model::kFullWeightScale, cpu.cpu_shares / cpu.total_cpu_cores, total_mhz_
    );
    return std::exchange(scale_, scale) == scale ? std::nullopt : std::optional(scale);
}

}  // namespace nl::client
