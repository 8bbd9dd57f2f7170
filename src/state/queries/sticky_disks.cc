#include "state/queries/sticky_disks.h"

#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"
#include "state/tables.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::state {
namespace {

const StickyDisk* find_current_disk(const Tables& tables, const TextKey& key, bool of_canary) {
    for (const StickyDisk& disk : tables.sticky_disks.range<StickyDiskByInstance>(key, key)) {
        if (disk.superseded_at.is_zero() && disk.is_canary == of_canary) {
            return &disk;
        }
    }
    return nullptr;
}

const model::TaskGroup* sticky_group(const model::Job& job, const std::string& name) {
    const auto group = std::ranges::find(job.task_groups, name, &model::TaskGroup::name);
    return group != job.task_groups.end() && model::has_sticky_disk(*group) ? &*group : nullptr;
}

/// Returns false for the disks that need no grace period: those of finished batch work, of
/// abandoned canaries, and of a job with a time to live, which is meant to disappear.
bool is_worth_keeping(const model::Job& job, const StickyDisk& disk, const AllocView& owner) {
    if (job.ttl && job.stop) {
        return false;
    }
    const bool is_current = disk.superseded_at.is_zero() && !job.stop;
    if (model::runs_to_completion(owner.job(), owner.group())) {
        const bool is_done =
            owner.client_status() == model::AllocClientStatus::Complete && !owner.server_terminal();
        return is_current && !is_done && job.status != "dead";
    }
    return !disk.is_canary || (is_current && disk.job_version == job.version);
}

/// Returns the allocation's disk unless it has been released.
const StickyDisk* unreleased_disk(const Snapshot& snapshot, const AllocView& alloc) {
    const StickyDisk* disk =
        model::has_sticky_disk(alloc.group()) ? disk_owned_by(snapshot, alloc.id()) : nullptr;
    const auto job = disk != nullptr ? snapshot.job(disk->namespace_, disk->job_id) : nullptr;
    return job != nullptr && is_worth_keeping(*job, *disk, alloc) ? disk : nullptr;
}

}  // namespace

std::string instance_key(const Instance& instance) {
    return runs_once_per_node(instance.job)
               ? fmt::format("{}/{}", instance.node, instance.group.name)
               : fmt::format("{}/{}", instance.name_index, instance.group.name);
}

bool is_canary_beside(const AllocView& alloc) {
    return alloc.canary() && !runs_once_per_node(alloc.job());
}

const StickyDisk* current_disk(const Tables& tables, const StickyDisk& any, bool of_canary) {
    return find_current_disk(tables, {any.namespace_, any.job_id, any.instance}, of_canary);
}

const StickyDisk* disk_owned_by(const Snapshot& snapshot, const Uuid& alloc) {
    return snapshot.tables().sticky_disks.find<StickyDiskByOwner>({alloc});
}

const StickyDisk* current_disk(const Snapshot& snapshot, const Instance& instance) {
    const std::string key = instance_key(instance);
    const model::Job& job = instance.job;
    return find_current_disk(snapshot.tables(), {job.namespace_, job.id, key}, false);
}

const StickyDisk* disk_to_continue(
    const Snapshot& snapshot, const Instance& instance, bool has_previous
) {
    const StickyDisk* disk = current_disk(snapshot, instance);
    // A new version of a batch job is a new run, which starts with nothing.
    const bool is_new_run = disk != nullptr && !has_previous &&
                            model::runs_to_completion(instance.job, instance.group) &&
                            disk->job_version != instance.job.version;
    return is_new_run ? nullptr : disk;
}

const StickyDisk* disk_to_continue(const Snapshot& snapshot, const AllocView& alloc) {
    const Instance instance = Instance::of(alloc);
    if (!is_canary_beside(alloc)) {
        return disk_to_continue(snapshot, instance, !alloc.details().previous_allocation.is_nil());
    }
    const std::string key = instance_key(instance);
    const StickyDisk* disk =
        find_current_disk(snapshot.tables(), {alloc.namespace_(), alloc.job_id(), key}, true);
    return disk != nullptr && disk->job_version == alloc.job().version ? disk : nullptr;
}

const StickyDisk* disk_of_former_group(const Snapshot& snapshot, const Instance& instance) {
    const model::Job& job = instance.job;
    const std::string key = instance_key(instance);
    const std::string first = key.substr(0, key.find('/') + 1);
    const std::string last = first + std::string(kLastText);
    for (const StickyDisk& disk : snapshot.tables().sticky_disks.range<StickyDiskByInstance>(
             {job.namespace_, job.id, first}, {job.namespace_, job.id, last}
         )) {
        if (disk.superseded_at.is_zero() && !disk.is_canary &&
            std::ranges::count(job.task_groups, disk.group, &model::TaskGroup::name) == 0) {
            return &disk;
        }
    }
    return nullptr;
}

bool is_disk_wanted(const Snapshot& snapshot, const StickyDisk& disk) {
    const auto job = snapshot.job(disk.namespace_, disk.job_id);
    return job != nullptr && disk.superseded_at.is_zero() &&
           sticky_group(*job, disk.group) != nullptr;
}

bool is_disk_awaited(const Snapshot& snapshot, const AllocView& alloc) {
    const StickyDisk* disk = disk_owned_by(snapshot, alloc.id());
    if (disk == nullptr) {
        return false;
    }
    const Instance instance = Instance::of(alloc);
    return std::ranges::any_of(
        snapshot.allocs_of_job(alloc.namespace_(), alloc.job_id()),
        [&](const AllocView other) {
            return instance.includes(other) && !other.terminal() &&
                   model::has_sticky_disk(other.group()) && !has_started(other) &&
                   disk_to_continue(snapshot, other) == disk;
        }
    );
}

bool is_disk_needed(const Snapshot& snapshot, const AllocView& alloc) {
    // Until the node's last report has arrived, the record may still be missing.
    const bool is_reported = alloc.row().stop_proof == StopProof::Driver;
    return model::has_sticky_disk(alloc.group()) &&
           (!is_reported || unreleased_disk(snapshot, alloc) != nullptr);
}

bool is_disk_superseded(const Snapshot& snapshot, const AllocView& alloc) {
    const StickyDisk* disk =
        model::has_sticky_disk(alloc.group()) ? disk_owned_by(snapshot, alloc.id()) : nullptr;
    return disk != nullptr && !disk->superseded_at.is_zero() &&
           alloc.row().stop_proof == StopProof::Driver;
}

bool keeps_disk(const Snapshot& snapshot, const AllocView& alloc, WallTime now) {
    const StickyDisk* disk = unreleased_disk(snapshot, alloc);
    if (disk == nullptr) {
        return false;
    }
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    const bool is_wanted = is_disk_wanted(snapshot, *disk);
    const model::Node* node = snapshot.node(alloc.node_id());
    if (node == nullptr || node->status == model::NodeStatus::Down) {
        // These disks would keep a dead node from being collected. Should it return, it keeps what
        // it has not been told to release.
        const bool is_surplus =
            is_wanted &&
            alloc.name_index() >= std::max<std::int64_t>(sticky_group(*job, disk->group)->count, 1);
        if (is_surplus || runs_once_per_node(*job) || !disk->superseded_at.is_zero()) {
            return false;
        }
    }
    if (is_wanted) {
        return true;
    }
    // The update that removed the group may yet be reverted.
    const model::Deployment* update = snapshot.latest_deployment(job->namespace_, job->id);
    const bool may_return = disk->superseded_at.is_zero() && !job->stop && update != nullptr &&
                            update->status != model::DeploymentStatus::Successful;
    const WallTime given_up =
        disk->superseded_at.is_zero() ? WallTime{job->submit_time} : disk->superseded_at;
    const WallTime since = std::max(given_up, WallTime{alloc.modify_time()});
    return may_return || now < since + kSupersededDiskKept;
}

}  // namespace nl::state
