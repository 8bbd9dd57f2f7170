// Applies the queue's reservations, and the assumptions of a forecast, to a pass (sched/turn.h).

#include "sched/place/placer_pass.h"
#include "sched/turn.h"

#include <algorithm>

namespace nl::sched {

void Placer::assume_ended(const Uuid& id) {
    const auto alloc = snapshot_.alloc(id);
    if (!alloc || !alloc->holds_resources() || !released_.insert(id).second) {
        return;
    }
    if (quota_ && quota_.covers(alloc->namespace_())) {
        quota_.add(quota_.amounts(*alloc), -1);
    }
    if (const auto position = position_of(alloc->node_id())) {
        candidates_.use(*position, alloc->takes(), -1);
        touched_.insert(*position);
    }
}

void Placer::withhold(const Reservation& reservation) {
    for (const NodeReservation& here : reservation.nodes) {
        const auto position = position_of(here.takes.node);
        if (!position) {
            continue;
        }
        NodeTaken rest = here.takes;
        for (const Uuid& id : here.ending) {
            if (const auto alloc = snapshot_.alloc(id); alloc && alloc->holds_resources()) {
                const state::ResourceSum frees = alloc->takes();
                rest.cpu -= frees.cpu;
                rest.memory_mb -= frees.memory_mb;
                rest.disk_mb -= frees.disk_mb;
                --rest.allocs;
            }
        }
        const state::ResourceSum sum{
            .cpu = std::max<std::int64_t>(rest.cpu, 0),
            .memory_mb = std::max<std::int64_t>(rest.memory_mb, 0),
            .disk_mb = std::max<std::int64_t>(rest.disk_mb, 0)
        };
        candidates_.use(*position, sum, 1, std::max<std::int64_t>(rest.allocs, 0));
        withheld_[*position] += sum;
        for (const model::AllocatedResources& named : here.named) {
            assigned_[*position].push_back(named);
            touched_.insert(*position);
        }
    }
    // The quota's limits may have changed since the reservation was made.
    if (!quota_ || quota_.name() != reservation.quota ||
        quota_.lines().size() != reservation.quota_takes.size()) {
        return;
    }
    QuotaAmounts rest = reservation.quota_takes;
    for (const Uuid& id : reservation.quota_ending) {
        if (const auto alloc = snapshot_.alloc(id); alloc && alloc->holds_resources()) {
            const QuotaAmounts frees = quota_.amounts(*alloc);
            for (std::size_t i = 0; i < rest.size(); ++i) {
                rest[i] = std::max<std::int64_t>(rest[i] - frees[i], 0);
            }
        }
    }
    quota_.add(rest, 1);
}

std::int64_t Placer::count_reserved(const Pass& pass) const {
    const NodeColumns& c = candidates_.columns;
    return std::ranges::count_if(withheld_, [&](const auto& entry) {
        const auto& [i, sum] = entry;
        return pass.feasible[i] != 0 && c.cpu_used[i] - sum.cpu + pass.ask.cpu <= c.cpu[i] &&
               c.memory_used[i] - sum.memory_mb + pass.ask.memory_mb <= c.memory[i] &&
               c.disk_used[i] - sum.disk_mb + pass.ask.disk_mb <= c.disk[i];
    });
}

}  // namespace nl::sched
