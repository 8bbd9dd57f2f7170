#include "state/apply/disk_records.h"

#include "model/allocation/handover_facts.h"
#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"
#include "state/apply/applying.h"
#include "state/apply/stop_proofs.h"
#include "state/queries/instances.h"
#include "state/queries/sticky_disks.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::state {
namespace {

/// How long the servers remember the disk of a system job on a node that they have removed.
constexpr Duration kCollectedDiskRemembered = hours(30 * 24);

void store_disk(Heap& heap, Tables& tables, StickyDisk disk) {
    const Slot slot = tables.sticky_disks.slot_of<StickyDiskByOwner>({disk.owner});
    tables.sticky_disks.put(heap, slot, std::move(disk));
}

void erase_disk(Heap& heap, Tables& tables, const Uuid& owner) {
    tables.sticky_disks.erase(heap, tables.sticky_disks.slot_of<StickyDiskByOwner>({owner}));
}

Range<StickyDisk> disks_of_job(const Tables& tables, const model::Job& job) {
    return tables.sticky_disks.range<StickyDiskByInstance>(
        {job.namespace_, job.id, {}}, {job.namespace_, job.id, kLastText}
    );
}

/// A purge releases a job's disks, also those of allocations that have yet to stop.
bool is_of_stored_job(const Tables& tables, const AllocView& alloc) {
    const JobRow* row = tables.jobs.find<JobByName>({alloc.namespace_(), alloc.job_id()});
    return row != nullptr && row->job->create_index == alloc.job().create_index;
}

StickyDisk new_disk(const AllocView& alloc) {
    return {
        .owner = alloc.id(),
        .owner_create_index = alloc.create_index(),
        .namespace_ = alloc.namespace_(),
        .job_id = alloc.job_id(),
        .job_version = alloc.job().version,
        .group = alloc.task_group(),
        .instance = instance_key(Instance::of(alloc)),
        .node_id = alloc.node_id(),
        .node_name = alloc.node_name(),
        .generation = 1,
        .is_canary = is_canary_beside(alloc)
    };
}

/// Makes `disk` the one that its instance continues with.
void make_current(Heap& heap, Tables& tables, StickyDisk disk, WallTime now) {
    if (const StickyDisk* current = current_disk(tables, disk, disk.is_canary)) {
        disk.generation = std::max(current->generation, current->reported_generation) + 1;
        StickyDisk before = *current;
        before.superseded_at = now;
        if (before.collected_at.is_zero()) {
            store_disk(heap, tables, std::move(before));
        } else {
            erase_disk(heap, tables, before.owner);
        }
    }
    disk.superseded_at = {};
    store_disk(heap, tables, std::move(disk));
}

void record_start(Applying& a, const AllocView& alloc) {
    StickyDisk disk = new_disk(alloc);
    const StickyDisk* current = current_disk(a.tables(), disk, disk.is_canary);
    if (current != nullptr && current->owner_create_index > alloc.create_index()) {
        // Its node was unreachable, and the instance has gone on without it.
        disk.superseded_at = a.time();
        store_disk(a.heap(), a.tables(), std::move(disk));
        return;
    }
    const Uuid before = current != nullptr ? current->owner : Uuid{};
    make_current(a.heap(), a.tables(), std::move(disk), a.time());
    if (a.tables().sticky_disks.find<StickyDiskByOwner>({before}) != nullptr &&
        model::handover_of(alloc.task_states()).disk_from == before) {
        erase_disk(a.heap(), a.tables(), before);
    }
}

/// The allocation was given up before its node reported a start, and may have had the disk.
void record_possible_start(Applying& a, const AllocView& alloc) {
    const StickyDisk disk = new_disk(alloc);
    if (const StickyDisk* current = current_disk(a.tables(), disk, disk.is_canary)) {
        if (current->owner_create_index < alloc.create_index()) {
            record_reported_generation(a, current->owner, current->generation + 1);
        }
    } else {
        store_disk(a.heap(), a.tables(), disk);
    }
}

void record_promotion(Applying& a, StickyDisk disk, const AllocView& alloc) {
    disk.is_canary = false;
    if (!alloc.terminal() && disk.superseded_at.is_zero()) {
        make_current(a.heap(), a.tables(), std::move(disk), a.time());
        return;
    }
    disk.superseded_at = a.time();
    store_disk(a.heap(), a.tables(), std::move(disk));
}

}  // namespace

void record_disk_of(Applying& a, const AllocRow* old, const AllocView& alloc) {
    if (old == nullptr || !is_of_stored_job(a.tables(), alloc)) {
        return;
    }
    const AllocView before(*old);
    if (const StickyDisk* own = a.tables().sticky_disks.find<StickyDiskByOwner>({alloc.id()})) {
        if (own->is_canary && !alloc.canary()) {
            record_promotion(a, *own, alloc);
        }
    } else if (has_started(before)) {
        return;  // It has handed its disk over.
    } else if (has_started(alloc)) {
        record_start(a, alloc);
    } else if (!before.has_stopped() && alloc.has_stopped() &&
               alloc.row().stop_proof != StopProof::Driver) {
        record_possible_start(a, alloc);
    }
}

void record_reported_generation(Applying& a, const Uuid& owner, std::uint64_t generation) {
    const StickyDisk* known = a.tables().sticky_disks.find<StickyDiskByOwner>({owner});
    if (known != nullptr && generation > std::max(known->generation, known->reported_generation)) {
        StickyDisk disk = *known;
        disk.reported_generation = generation;
        store_disk(a.heap(), a.tables(), std::move(disk));
    }
}

void record_surviving_disk(Applying& a, const Uuid& changed) {
    const StickyDisk* own = a.tables().sticky_disks.find<StickyDiskByOwner>({changed});
    const StickyDisk* current = own != nullptr ? current_disk(a.tables(), *own, false) : nullptr;
    const AllocRow* owner = current != nullptr ? a.alloc(current->owner) : nullptr;
    if (current == nullptr || (owner != nullptr && !AllocView(*owner).terminal())) {
        return;
    }
    const TextKey key{own->namespace_, own->job_id, own->instance};
    for (const StickyDisk& disk : a.tables().sticky_disks.range<StickyDiskByInstance>(key, key)) {
        const AllocRow* row = a.alloc(disk.owner);
        if (row != nullptr && !disk.is_canary && !AllocView(*row).terminal() &&
            row->client != model::AllocClientStatus::Unknown) {
            make_current(a.heap(), a.tables(), disk, a.time());
            return;
        }
    }
}

void record_collected_owner(Applying& a, const AllocView& alloc) {
    const StickyDisk* own = a.tables().sticky_disks.find<StickyDiskByOwner>({alloc.id()});
    if (own == nullptr) {
        return;
    }
    if (own->is_canary || !own->superseded_at.is_zero() ||
        model::runs_to_completion(alloc.job(), alloc.group())) {
        erase_disk(a.heap(), a.tables(), alloc.id());
        return;
    }
    // The instance gets the disk back if its node still has it, and a report otherwise.
    StickyDisk disk = *own;
    disk.collected_at = a.time();
    store_disk(a.heap(), a.tables(), std::move(disk));
    if (alloc.job().type != "system") {
        return;
    }
    for (const Slot slot : disks_of_job(a.tables(), alloc.job()).slots()) {
        const WallTime collected = a.tables().sticky_disks.at(slot)->collected_at;
        if (!collected.is_zero() && collected + kCollectedDiskRemembered < a.time()) {
            a.tables().sticky_disks.erase(a.heap(), slot);
        }
    }
}

void release_disks_of(Applying& a, const model::Job& job) {
    for (const Slot slot : disks_of_job(a.tables(), job).slots()) {
        a.tables().sticky_disks.erase(a.heap(), slot);
    }
}

void adopt_instance_records(Heap& heap, Tables& tables) {
    adopt_stop_proofs(heap, tables);
    for (const Slot slot : tables.sticky_disks.all<StickyDiskByOwner>().slots()) {
        tables.sticky_disks.erase(heap, slot);
    }
    std::vector<AllocView> owners;
    for (const AllocView alloc : tables.allocs.all<AllocById>()) {
        if (model::has_sticky_disk(alloc.group()) && is_of_stored_job(tables, alloc) &&
            has_started(alloc)) {
            owners.push_back(alloc);
        }
    }
    std::ranges::stable_sort(owners, ran_before);
    for (const AllocView& alloc : owners) {
        make_current(heap, tables, new_disk(alloc), WallTime{alloc.create_time()});
    }
}

}  // namespace nl::state
