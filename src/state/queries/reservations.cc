#include "state/queries/reservations.h"

#include "model/allocation/reserved_cpu.h"
#include "state/queries/job_allocs.h"

namespace nl::state {
namespace {

std::int64_t item_cpu_of_alloc(const AllocView& alloc) {
    std::int64_t mhz = 0;
    if (const model::AllocatedResources* own = alloc.own_resources()) {
        for (const auto& [name, task] : own->tasks) {
            mhz += model::item_cpu(task);
        }
    }
    return mhz;
}

}  // namespace

ResourceSum reserved_by(const AllocView& alloc) {
    ResourceSum sum = alloc.takes();
    sum.cpu += item_cpu_of_alloc(alloc);
    return sum;
}

ResourceSum reserved_on_node(const Snapshot& state, const Uuid& node) {
    const Slot slot = state.node_slot(node);
    const NodeChunk& chunk = state.columns().chunk_of(slot);
    const std::uint32_t place = Columns::place_of(slot);
    ResourceSum sum{
        .cpu = chunk.cpu_used.at(place),
        .memory_mb = chunk.memory_used.at(place),
        .memory_max_mb = chunk.memory_max_used.at(place),
        .disk_mb = chunk.disk_used.at(place)
    };
    for (const AllocView alloc : assigned_allocs(state, node)) {
        sum.cpu += item_cpu_of_alloc(alloc);
    }
    return sum;
}

}  // namespace nl::state
