#include "state/queries/kept_rooms.h"

#include "model/runs/steps.h"
#include "state/tables.h"

#include <algorithm>
#include <optional>

namespace nl::state {
namespace {

bool is_instance_wanted(const Snapshot& snapshot, const AllocView& alloc) {
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    if (job == nullptr || job->stop || job->create_index != alloc.job().create_index) {
        return false;
    }
    return std::ranges::any_of(job->task_groups, [&](const model::TaskGroup& group) {
        return group.name == alloc.task_group() && alloc.name_index() < group.count &&
               !model::runs_to_completion(*job, group);
    });
}

bool is_same_instance(const AllocView& a, const AllocView& b) {
    return a.task_group() == b.task_group() && a.name_index() == b.name_index() &&
           (a.job().type != "system" || a.node_id() == b.node_id());
}

WallTime time_of_last_exit(const AllocView& alloc) {
    WallTime last;
    for (const auto& [name, task] : alloc.task_states()) {
        last = std::max(last, task.finished_at);
    }
    return last.is_zero() ? WallTime{alloc.modify_time()} : last;
}

/// An experiment that has never worked has no room to lose.
bool has_ever_served(const Snapshot& snapshot, const AllocView& alloc) {
    for (const JobVersionRow& row : snapshot.job_versions(alloc.namespace_(), alloc.job_id())) {
        if (row.job->stable) {
            return true;
        }
    }
    for (const AllocView other : snapshot.allocs_of_job(alloc.namespace_(), alloc.job_id())) {
        // Outside a deployment, nothing may have judged it.
        if (other.healthy().value_or(other.deployment_id().is_nil())) {
            return true;
        }
    }
    return false;
}

std::optional<KeptRoom> room_kept_by(
    const Snapshot& snapshot, const AllocView& failed, WallTime now
) {
    std::optional<AllocView> healthy;
    for (const AllocView other : snapshot.allocs_of_job(failed.namespace_(), failed.job_id())) {
        if (!is_same_instance(failed, other)) {
            continue;
        }
        if (other.create_index() > failed.create_index()) {
            return std::nullopt;
        }
        if (other.healthy().value_or(false) &&
            (!healthy || healthy->create_index() < other.create_index())) {
            healthy = other;
        }
    }
    // The hour of a failed canary, or of an instance that was never healthy, starts with its
    // release.
    const bool has_gone_down = healthy && healthy->client_terminal();
    const WallTime since =
        has_gone_down ? time_of_last_exit(*healthy) : WallTime{failed.job().submit_time};
    if (now >= since + kKeptRoomTime) {
        return std::nullopt;
    }
    KeptRoom room{failed, failed.takes()};
    if (has_gone_down && healthy->node_id() == failed.node_id()) {
        // A rollback needs the room of the earlier release.
        room.takes.cpu = std::max(room.takes.cpu, healthy->takes().cpu);
        room.takes.memory_mb = std::max(room.takes.memory_mb, healthy->takes().memory_mb);
        room.takes.disk_mb = std::max(room.takes.disk_mb, healthy->takes().disk_mb);
    }
    return room;
}

}  // namespace

std::vector<KeptRoom> kept_rooms(const Snapshot& snapshot, const Uuid& node, WallTime now) {
    std::vector<KeptRoom> out;
    for (const AllocView failed : snapshot.tables().allocs.owned<FailedServiceAllocByNode>(
             OwnedKey::of(node, Uuid{}),
             OwnedKey::of(node, kLastUuid),
             [&](const AllocRow& row) { return row.node->id == node; }
         )) {
        if (!is_instance_wanted(snapshot, failed) || !has_ever_served(snapshot, failed)) {
            continue;
        }
        if (const auto room = room_kept_by(snapshot, failed, now)) {
            out.push_back(*room);
        }
    }
    return out;
}

}  // namespace nl::state
