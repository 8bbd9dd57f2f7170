#include "state/uses.h"

#include "state/apply/use_keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::state {
namespace {

/// Whether its requests are there to be served: not those of a template, nor of what has ended.
bool asks_for_devices(const model::Job& job) {
    return !job.stop && job.status != "dead" && !(job.periodic && job.periodic->enabled) &&
           (!job.parameterized_job || job.dispatched);
}

/// A derived row in the place of the one with its key; none if it says nothing any more.
template <class Table, class Row>
void keep_use(Heap& heap, Table& table, Row row, bool empty) {
    const Slot slot = table.slot_of_row(row);
    if (empty) {
        if (slot != kNoSlot) {
            table.erase(heap, slot);
        }
        return;
    }
    table.put(heap, slot, std::move(row));
}

}  // namespace

void HeldResources::add(const HeldResources& other, std::int64_t sign) {
    sum.cpu += sign * other.sum.cpu;
    sum.memory_mb += sign * other.sum.memory_mb;
    sum.memory_max_mb += sign * other.sum.memory_max_mb;
    sum.disk_mb += sign * other.sum.disk_mb;
    cores += sign * other.cores;
    millicores += sign * other.millicores;
    for (const auto& [name, percent] : other.devices) {
        std::int64_t& here = devices[name];
        here += sign * percent;
        if (here == 0) {
            devices.erase(name);
        }
    }
}

HeldResources held_by(const model::AllocatedResources& resources) {
    HeldResources held;
    held.sum = sum_of(resources);
    for (const auto& [name, task] : resources.tasks) {
        held.cores += task.cpu ? static_cast<std::int64_t>(task.cpu->reserved_cores.size()) : 0;
        if (task.cpu && task.cpu->item_cores) {
            held.sum.cpu += task.cpu->item_cores->cpu_shares;
            held.millicores += task.cpu->item_cores->millicores;
        }
        for (const auto& device : task.devices) {
            std::int64_t& sum =
                held.devices[fmt::format("{}/{}/{}", device.vendor, device.type, device.name)];
            for (const std::string& id : device.device_ids) {
                sum += model::device_share(id).percent;
            }
        }
    }
    return held;
}

HeldResources held_by(const AllocView& alloc) {
    if (const model::AllocatedResources* own = alloc.own_resources()) {
        return held_by(*own);
    }
    return {.sum = alloc.takes()};
}

std::int64_t DeviceUse::of(std::uint64_t device) const {
    const auto at = std::ranges::lower_bound(taken, device, {}, &Instance::device);
    return at == taken.end() || at->device != device ? 0 : at->percent;
}

std::uint64_t device_hash(
    std::string_view vendor, std::string_view type, std::string_view name, std::string_view id
) {
    std::uint64_t hash = 14695981039346656037ULL;
    for (const std::string_view part : {vendor, type, name, id}) {
        for (const char c : part) {
            hash = (hash ^ static_cast<std::uint8_t>(c)) * 1099511628211ULL;
        }
        hash = (hash ^ 0xffU) * 1099511628211ULL;
    }
    return hash;
}

DeviceDemand demand_of(const model::TaskGroup& group) {
    DeviceDemand demand;
    for (const model::Task& task : group.tasks) {
        if (!task.resources) {
            continue;
        }
        for (const auto& request : task.resources->devices) {
            // Several kinds of devices at once are rare; the first stands for them.
            const model::DeviceShare share = model::device_share(request.name);
            if (demand.device.name.empty()) {
                demand.device.name = share.name;
                demand.device.constraints = request.constraints;
            }
            if (share.name == demand.device.name) {
                demand.device.count += std::max<std::int64_t>(request.count, 1);
                demand.percent =
                    demand.device.count == 1 ? share.percent : model::kWholeDevicePercent;
            }
        }
    }
    if (demand.device.name.empty()) {
        return demand;
    }
    const ResourceSum ask = sum_of(group);
    demand.cpu = ask.cpu;
    demand.memory_mb = ask.memory_mb;
    demand.shape = fmt::format(
        "{} {} {} {} {}",
        demand.device.name,
        demand.device.count,
        demand.percent,
        ask.cpu,
        ask.memory_mb
    );
    for (const model::Constraint& c : demand.device.constraints) {
        demand.shape += fmt::format(" {}\n{}\n{}", c.l_target, c.operand, c.r_target);
    }
    return demand;
}

// ---- keeping them

NamespaceUse& UseKeeper::of_namespace(const std::string& name) {
    if (last_ == nullptr || last_->first != name) {
        last_ = &*namespaces_.try_emplace(name).first;
    }
    return last_->second;
}

void UseKeeper::alloc(const AllocView& alloc, int sign) {
    HeldResources& sums = of_namespace(alloc.namespace_()).held;
    const model::AllocatedResources* own = alloc.own_resources();
    if (own == nullptr) {
        // Most have nothing by name.
        const ResourceSum takes = alloc.takes();
        sums.sum.cpu += sign * takes.cpu;
        sums.sum.memory_mb += sign * takes.memory_mb;
        sums.sum.memory_max_mb += sign * takes.memory_max_mb;
        sums.sum.disk_mb += sign * takes.disk_mb;
        return;
    }
    sums.add(held_by(*own), sign);
    for (const auto& [task, resources] : own->tasks) {
        for (const auto& held : resources.devices) {
            for (const std::string& id : held.device_ids) {
                const model::DeviceShare share = model::device_share(id);
                device(
                    alloc.node_id(),
                    device_hash(held.vendor, held.type, held.name, share.name),
                    sign * share.percent
                );
            }
        }
    }
}

void UseKeeper::device(const Uuid& node, std::uint64_t device, std::int64_t percent) {
    const DeviceUse* old = tables_.device_uses.find<ById<DeviceUse, &DeviceUse::node>>({node});
    DeviceUse use = old == nullptr ? DeviceUse{.node = node} : *old;
    auto at = std::ranges::lower_bound(use.taken, device, {}, &DeviceUse::Instance::device);
    if (at == use.taken.end() || at->device != device) {
        at = use.taken.insert(at, {device, 0});
    }
    at->percent += percent;
    if (at->percent == 0) {
        use.taken.erase(at);
    }
    const bool empty = use.taken.empty();
    keep_use(heap_, tables_.device_uses, std::move(use), empty);
}

void UseKeeper::job(const model::Job& job, int sign) {
    if (job.type == "batch" && job.status == "pending") {
        of_namespace(job.namespace_).pending_jobs += sign;
    }
    if (!asks_for_devices(job)) {
        return;
    }
    for (const model::TaskGroup& group : job.task_groups) {
        DeviceDemand demand = demand_of(group);
        if (!demand.shape.empty()) {
            const auto [at, fresh] = demands_.try_emplace(demand.shape, demand);
            at->second.wanted += sign * group.count;
        }
    }
}

void UseKeeper::flush() {
    for (const auto& [name, more] : namespaces_) {
        if (more.held == HeldResources{} && more.storage == HeldStorage{} && more.pending_jobs == 0) {
            continue;
        }
        const NamespaceUse* old =
            tables_.namespace_uses.find<ByText<NamespaceUse, &NamespaceUse::name>>({name, {}, {}});
        NamespaceUse use = old == nullptr ? NamespaceUse{.name = name} : *old;
        use.held.add(more.held, 1);
        use.storage.add(more.storage);
        use.pending_jobs += more.pending_jobs;
        const bool empty =
            use.held == HeldResources{} && use.storage == HeldStorage{} && use.pending_jobs == 0;
        keep_use(heap_, tables_.namespace_uses, std::move(use), empty);
    }
    for (auto& [shape, demand] : demands_) {
        if (demand.wanted == 0) {
            continue;
        }
        const DeviceDemand* old =
            tables_.device_demands.find<ByText<DeviceDemand, &DeviceDemand::shape>>({shape, {}, {}}
            );
        demand.wanted += old == nullptr ? 0 : old->wanted;
        const bool empty = demand.wanted <= 0;
        keep_use(heap_, tables_.device_demands, std::move(demand), empty);
    }
}

}  // namespace nl::state
