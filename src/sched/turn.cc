#include "sched/turn.h"

#include "sched/feasible/quota_use.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>
#include <map>
#include <utility>

namespace nl::sched {
namespace {

/// Converts the plan's placements into a reservation, without its `ending` lists.
Reservation reservation_for(const model::Plan& plan, const state::Snapshot& snapshot) {
    const model::Job& current = *plan.job;
    QuotaUse quota(snapshot, current.namespace_, current.region);
    Reservation out;
    if (quota) {
        out.quota = quota.name();
        out.quota_takes.resize(quota.lines().size());
    }
    std::map<Uuid, NodeReservation> by_node;
    for (const model::Placement& placement : plan.placements) {
        const model::PlanGroup& placed = plan.groups.at(placement.group);
        const auto job = snapshot.job_version(current.namespace_, current.id, placed.job_version);
        const model::TaskGroup* group = find_group(job ? *job : current, placed.task_group);
        if (group == nullptr) {
            continue;
        }
        const state::HeldResources held = placement.resources
                                              ? state::held_by(*placement.resources)
                                              : state::HeldResources{.sum = state::sum_of(*group)};
        NodeReservation& here = by_node[placement.node_id];
        here.takes.node = placement.node_id;
        // A quota also counts the MHz of items, which take none from their node.
        here.takes.cpu +=
            placement.resources ? state::sum_of(*placement.resources).cpu : held.sum.cpu;
        here.takes.memory_mb += held.sum.memory_mb;
        here.takes.disk_mb += held.sum.disk_mb;
        ++here.takes.allocs;
        if (placement.resources) {
            here.named.push_back(*placement.resources);
        }
        const QuotaAmounts amounts =
            quota.amounts(held, secrets_of(*group), snapshot.node(placement.node_id));
        for (std::size_t i = 0; i < amounts.size(); ++i) {
            out.quota_takes.at(i) += amounts[i];
        }
    }
    for (auto& [id, here] : by_node) {
        out.nodes.push_back(std::move(here));
    }
    return out;
}

/// Notes which allocations make room for the reservation by its start.
void note_ending(
    Forecast& forecast, std::span<const EndingAlloc> ending, const state::Snapshot& snapshot
) {
    Reservation& reservation = forecast.reservation;
    const auto node_of = [](const NodeReservation& here) { return here.takes.node; };
    for (const EndingAlloc& one : ending) {
        if (one.expected_end > forecast.start) {
            continue;
        }
        const auto here = std::ranges::lower_bound(reservation.nodes, one.node, {}, node_of);
        if (here != reservation.nodes.end() && here->takes.node == one.node) {
            here->ending.push_back(one.id);
            forecast.is_estimated = forecast.is_estimated && one.is_estimated;
        }
        const auto alloc = reservation.quota.empty() ? std::nullopt : snapshot.alloc(one.id);
        if (alloc &&
            state::quota_of_namespace(snapshot, alloc->namespace_()) == reservation.quota) {
            reservation.quota_ending.push_back(one.id);
            forecast.is_estimated = forecast.is_estimated && one.is_estimated;
        }
    }
}

}  // namespace

std::optional<Forecast> forecast_placement(Input input, std::span<const EndingAlloc> ending) {
    Turn turn{.is_forecast = true};
    input.turn = &turn;
    Forecast out;
    model::Plan plan;
    const auto fits_after = [&](std::size_t count) {
        turn.ended.clear();
        for (const EndingAlloc& one : ending.first(count)) {
            turn.ended.push_back(one.id);
        }
        ++out.passes;
        model::Plan tried = schedule(input);
        if (tried.placements.empty()) {
            return false;
        }
        plan = std::move(tried);
        return true;
    };
    if (!fits_after(ending.size())) {
        return std::nullopt;
    }
    // The answer is in [low, high], and usually small, so the search gallops before it bisects.
    std::size_t low = 0;
    std::size_t high = ending.size();
    while (low < high) {
        const std::size_t count = std::min(2 * low, low + ((high - low) / 2));
        if (fits_after(count)) {
            high = count;
        } else {
            low = count + 1;
        }
    }
    out.reservation = reservation_for(plan, input.snapshot);
    out.fits_now = high == 0;
    out.start = input.now;
    for (const EndingAlloc& one : ending.first(high)) {
        out.start = std::max(out.start, one.expected_end);
    }
    note_ending(out, ending, input.snapshot);
    return out;
}

}  // namespace nl::sched
