#include "server/nodes/predecessors.h"

#include "model/allocation/instance_data.h"
#include "model/host_volume.h"
#include "model/node.h"
#include "state/queries/instances.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

namespace nl::server {
namespace {

using model::AllocClientStatus;
using state::AllocView;

bool is_on_ready_node(const state::Snapshot& snapshot, const AllocView& alloc) {
    const model::Node* node = snapshot.node(alloc.node_id());
    return node != nullptr && node->status == model::NodeStatus::Ready;
}

/// Returns true if a successor must wait for this allocation to stop. Lost allocations do not
/// count, nor do those that overlap on purpose, as with canaries and rebalancing.
bool is_still_stopping(const state::Snapshot& snapshot, const AllocView& alloc) {
    if (alloc.client_status() == AllocClientStatus::Failed) {
        // It is reported as failed with its first failed task, while the others may still write.
        // That includes a poststop task that has yet to start.
        return model::has_sticky_disk(alloc.group()) && is_on_ready_node(snapshot, alloc) &&
               std::ranges::any_of(alloc.task_states(), [](const auto& entry) {
                   return entry.second.state != "dead";
               });
    }
    return alloc.server_terminal() && !alloc.client_terminal() &&
           (alloc.client_status() != AllocClientStatus::Unknown ||
            state::needs_confirmed_stop(alloc));
}

std::optional<AllocView> stopping_predecessor(
    const state::Snapshot& snapshot, const AllocView& own
) {
    auto link = snapshot.alloc(own.details().previous_allocation);
    for (int i = 0; link && i < state::kAllocChainMax; ++i) {
        if (is_still_stopping(snapshot, *link)) {
            return link;
        }
        if (state::has_started(*link)) {
            // An allocation that started has already waited for its predecessors.
            break;
        }
        link = snapshot.alloc(link->details().previous_allocation);
    }
    if (model::has_sticky_disk(own.group())) {
        // After a stop or a preemption, no link leads to the allocation that has the disk.
        const state::Instance instance = state::Instance::of(own);
        for (const AllocView other : snapshot.allocs_of_job(own.namespace_(), own.job_id())) {
            if (instance.includes(other) && other.id() != own.id() &&
                is_still_stopping(snapshot, other)) {
                return other;
            }
        }
    }
    return std::nullopt;
}

std::string short_id(const AllocView& alloc) {
    constexpr std::size_t kShortId = 8;
    return alloc.id().str().substr(0, kShortId);
}

void locate_disk(
    const state::Snapshot& snapshot,
    const AllocView& own,
    const AllocView& last,
    protocol::AllocAnswer& response
) {
    if (!model::has_sticky_disk(last.group()) && last.id() != own.details().previous_allocation) {
        return;
    }
    const bool is_local = last.node_id() == own.node_id();
    std::string problem;
    if (!is_local &&
        (!is_on_ready_node(snapshot, last) || last.client_status() == AllocClientStatus::Unknown)) {
        problem = fmt::format("its node \"{}\" is unreachable", last.node_name());
    } else if (!last.terminal()) {
        problem = fmt::format("allocation {} is still using it", short_id(last));
    } else if (state::is_canary_beside(own, last)) {
        problem = "a canary does not take it from the approved version";
    } else if (!is_local && !model::migrates_disk(own.group())) {
        problem = fmt::format("it is on node \"{}\" and migrate is not set", last.node_name());
    } else {
        response.disk_from = last.id();
        response.node_id = last.node_id();
        return;
    }
    response.replaced_data.push_back("Starting without the sticky disk's data: " + problem);
}

/// Returns true if the group used another volume of this name before `own`.
bool has_changed_volume(
    const state::Snapshot& snapshot,
    const AllocView& own,
    const std::optional<AllocView>& last,
    const std::string& source
) {
    const bool last_used_it =
        last && std::ranges::any_of(last->group().volumes, [&](const auto& entry) {
            return entry.second.type == "host" &&
                   model::volume_source(entry.second, last->name_index()) == source;
        });
    const bool has_moved = last_used_it && last->node_id() != own.node_id();
    const model::TaskGroupHostVolumeClaim* claim = nullptr;
    bool has_other_claim = false;
    for (const model::TaskGroupHostVolumeClaim& one : snapshot.host_volume_claims()) {
        if (one.job_id == own.job_id() && one.namespace_ == own.namespace_() &&
            one.task_group_name == own.task_group() && one.volume_name == source) {
            const bool is_own = one.alloc_id == own.id().str();
            claim = is_own ? &one : claim;
            has_other_claim = has_other_claim || !is_own;
        }
    }
    if (claim == nullptr) {
        // Volumes in a node's configuration have no claims.
        return has_moved;
    }
    // An older claim proves that it is the same volume, even if that has moved to another node.
    const bool is_new_claim =
        claim->create_index >= (last ? last->alloc_modify_index() : own.create_index());
    const model::HostVolume* volume = snapshot.host_volume(own.namespace_(), claim->volume_id);
    const bool was_recreated =
        last_used_it && volume != nullptr && volume->create_index > last->create_index();
    return is_new_claim && (has_other_claim || has_moved || was_recreated);
}

/// Returns an allocation after `last` whose node became unreachable before it reported a start. It
/// may have started all the same, and then has a newer copy of the sticky disk.
std::optional<AllocView> lost_before_reporting(
    const state::Snapshot& snapshot, const AllocView& own, const std::optional<AllocView>& last
) {
    const state::Instance instance = state::Instance::of(own);
    for (const AllocView other : snapshot.allocs_of_job(own.namespace_(), own.job_id())) {
        const bool is_lost = other.client_status() == AllocClientStatus::Lost ||
                             other.client_status() == AllocClientStatus::Unknown;
        if (is_lost && instance.includes(other) && other.id() != own.id() &&
            other.job().create_index == own.job().create_index && !state::has_started(other) &&
            model::has_sticky_disk(other.group()) &&
            (!last || other.create_index() > last->create_index())) {
            return other;
        }
    }
    return std::nullopt;
}

void locate_data(
    const state::Snapshot& snapshot, const AllocView& own, protocol::AllocAnswer& response
) {
    const auto last = state::started_before(snapshot, own);
    if (last && model::has_sticky_disk(own.group())) {
        locate_disk(snapshot, own, *last, response);
    }
    if (model::has_sticky_disk(own.group()) && response.replaced_data.empty()) {
        if (const auto lost = lost_before_reporting(snapshot, own, last)) {
            response.replaced_data.push_back(fmt::format(
                "Starting on data that may be out of date: allocation {} may have changed the "
                "sticky "
                "disk before its node \"{}\" became unreachable",
                short_id(*lost),
                lost->node_name()
            ));
        }
    }
    for (const auto& [label, request] : own.group().volumes) {
        const std::string source = model::volume_source(request, own.name_index());
        if (model::stores_instance_data(own.job(), own.group(), request) &&
            has_changed_volume(snapshot, own, last, source)) {
            response.replaced_data.push_back(fmt::format(
                "Starting on different data: volume \"{}\" on node \"{}\" is not the volume that "
                "the group used before",
                source,
                own.node_name()
            ));
        }
    }
}

}  // namespace

protocol::AllocAnswer describe_predecessors(
    const state::Snapshot& snapshot, const AllocView& own, const Uuid& named
) {
    protocol::AllocAnswer response;
    response.locates_data = true;
    if (const auto other = snapshot.alloc(named);
        other && other->namespace_() == own.namespace_() && other->job_id() == own.job_id()) {
        response.found = true;
        response.node_id = other->node_id();
    }
    if (named == own.id()) {
        response.disk_needed = state::is_disk_needed(snapshot, own);
        response.disk_awaited = response.disk_needed && state::is_disk_awaited(snapshot, own);
    }
    if (const auto stopping = stopping_predecessor(snapshot, own)) {
        response.found = true;
        response.waits_for =
            fmt::format("allocation {} on node \"{}\"", short_id(*stopping), stopping->node_name());
        return response;
    }
    response.gone = true;
    if (model::has_instance_data(own.job(), own.group())) {
        locate_data(snapshot, own, response);
    }
    return response;
}

std::vector<Uuid> watches_affected_by(const state::Snapshot& snapshot, const AllocView& changed) {
    std::vector<Uuid> out;
    std::optional<AllocView> link = changed;
    for (int i = 0; link && i < state::kAllocChainMax; ++i) {
        out.push_back(link->id());
        link = snapshot.alloc(link->details().next_allocation);
    }
    // The group may have got its sticky disk in a later version than that of `changed`.
    const auto job = snapshot.job(changed.namespace_(), changed.job_id());
    if (model::has_sticky_disk(changed.group()) ||
        (job != nullptr && std::ranges::any_of(job->task_groups, [&](const auto& group) {
             return group.name == changed.task_group() && model::has_sticky_disk(group);
         }))) {
        const state::Instance instance = state::Instance::of(changed);
        for (const AllocView other :
             snapshot.allocs_of_job(changed.namespace_(), changed.job_id())) {
            if (instance.includes(other)) {
                out.push_back(other.id());
                out.push_back(other.details().previous_allocation);
            }
        }
    }
    return out;
}

}  // namespace nl::server
