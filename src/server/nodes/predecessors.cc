#include "server/nodes/predecessors.h"

#include "model/allocation/handover_facts.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/volume_claim.h"
#include "model/host_volume.h"
#include "model/node.h"
#include "state/queries/instances.h"
#include "state/queries/sticky_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

namespace nl::server {
namespace {

using model::AllocClientStatus;
using state::AllocView;

bool is_ready_node(const state::Snapshot& snapshot, const Uuid& id) {
    const model::Node* node = snapshot.node(id);
    return node != nullptr && node->status == model::NodeStatus::Ready;
}

/// Returns true if a successor must wait for this allocation. Those that overlap on purpose do not
/// count: canaries, moves that start first, and disconnected ones that may be replaced.
bool is_still_stopping(const AllocView& alloc) {
    return alloc.terminal() && !alloc.has_stopped() &&
           (alloc.client_status() != AllocClientStatus::Unknown ||
            state::needs_confirmed_stop(alloc));
}

/// Returns true if no two allocations of an instance may overlap, even across `job stop`.
bool runs_alone(const model::TaskGroup& group) {
    return model::has_sticky_disk(group) || model::lease_of(group).ns > 0;
}

/// Returns the owner of the sticky disk if it was given up, and its node is back but has yet to
/// report what became of it. A node that has lost its records never does, so this holds only until
/// `own` reports that it is waiting, which takes two seconds.
std::optional<AllocView> unconfirmed_owner(const state::Snapshot& snapshot, const AllocView& own) {
    const state::StickyDisk* disk =
        model::has_sticky_disk(own.group()) ? state::disk_to_continue(snapshot, own) : nullptr;
    const auto owner = disk != nullptr ? snapshot.alloc(disk->owner) : std::nullopt;
    if (!owner || !owner->has_stopped() || owner->row().stop_proof == state::StopProof::Driver ||
        !is_ready_node(snapshot, owner->node_id())) {
        return std::nullopt;
    }
    const bool has_waited = model::handover_of(own.task_states()).has_waited;
    return has_waited || state::has_started(own) ? std::nullopt : owner;
}

std::optional<AllocView> stopping_predecessor(
    const state::Snapshot& snapshot, const AllocView& own
) {
    auto link = snapshot.alloc(own.details().previous_allocation);
    for (int i = 0; link && i < state::kAllocChainMax; ++i) {
        if (is_still_stopping(*link)) {
            return link;
        }
        if (state::has_started(*link)) {
            // An allocation that started has already waited for its predecessors.
            break;
        }
        link = snapshot.alloc(link->details().previous_allocation);
    }
    if (own.job().gang && !state::has_started(own)) {
        // A member must not meet the peers of an earlier attempt.
        for (const AllocView other : snapshot.allocs_of_job(own.namespace_(), own.job_id())) {
            if (other.create_index() < own.create_index() && is_still_stopping(other)) {
                return other;
            }
        }
    }
    if (runs_alone(own.group())) {
        // After a stop or a preemption, no link leads to the predecessor.
        const state::Instance instance = state::Instance::of(own);
        for (const AllocView other : snapshot.allocs_of_job(own.namespace_(), own.job_id())) {
            if (instance.includes(other) && other.id() != own.id() && is_still_stopping(other)) {
                return other;
            }
        }
    }
    return unconfirmed_owner(snapshot, own);
}

std::string short_id(const Uuid& alloc) {
    constexpr std::size_t kShortId = 8;
    return alloc.str().substr(0, kShortId);
}

/// Returns why `own` cannot have the disk, or "".
std::string why_disk_stays(
    const state::Snapshot& snapshot, const AllocView& own, const state::StickyDisk& disk
) {
    const auto owner = snapshot.alloc(disk.owner);
    const bool is_local = disk.node_id == own.node_id();
    if (!is_local && (!is_ready_node(snapshot, disk.node_id) ||
                      (owner && owner->client_status() == AllocClientStatus::Unknown))) {
        return fmt::format("its node \"{}\" is unreachable", disk.node_name);
    }
    if (owner && !owner->terminal()) {
        return fmt::format("allocation {} is still using it", short_id(disk.owner));
    }
    if (!is_local && !model::migrates_disk(own.group())) {
        return fmt::format("it is on node \"{}\" and migrate is not set", disk.node_name);
    }
    if (!is_local && !owner) {
        return fmt::format(
            "its allocation on node \"{}\" has been garbage collected", disk.node_name
        );
    }
    return "";
}

void offer_disk(
    const state::Snapshot& snapshot,
    const AllocView& own,
    const state::StickyDisk& disk,
    protocol::AllocAnswer& response
) {
    if (const std::string problem = why_disk_stays(snapshot, own, disk); !problem.empty()) {
        response.replaced_data.push_back("Starting without the sticky disk's data: " + problem);
        return;
    }
    response.disk_from = disk.owner;
    response.node_id = disk.node_id;
    if (const auto owner = snapshot.alloc(disk.owner)) {
        response.replaced_data = model::handover_of(owner->task_states()).unused_data_reports;
    }
    if (disk.reported_generation > disk.generation) {
        response.replaced_data.push_back(fmt::format(
            "Starting on data that may be out of date: the sticky disk of allocation {} is "
            "generation {}, but a lost node or a snapshot restore may have hidden generation {}",
            short_id(disk.owner),
            disk.generation,
            disk.reported_generation
        ));
    }
}

/// Returns the group under whose name the instance has newer data than `disk`, or "".
std::string former_group(
    const state::Snapshot& snapshot, const AllocView& own, const state::StickyDisk* disk
) {
    // An owner that was given up before it started has reported nothing.
    const auto owner = disk != nullptr ? snapshot.alloc(disk->owner) : std::nullopt;
    const bool was_used = disk != nullptr && (!owner || state::has_started(*owner));
    const Index since = was_used ? disk->owner_create_index : Index{};
    const state::StickyDisk* former =
        state::disk_of_former_group(snapshot, state::Instance::of(own));
    if (former != nullptr && since < former->owner_create_index) {
        return former->group;
    }
    // A disk has no record until its node has reported the start.
    for (const AllocView other : snapshot.allocs_of_job(own.namespace_(), own.job_id())) {
        if (!other.has_stopped() && since < other.create_index() &&
            other.create_index() < own.create_index() && other.name_index() == own.name_index() &&
            model::has_sticky_disk(other.group()) && !other.canary() &&
            other.job().create_index == own.job().create_index &&
            (own.job().type == "service" || other.node_id() == own.node_id()) &&
            std::ranges::count(
                own.job().task_groups, other.task_group(), &model::TaskGroup::name
            ) == 0) {
            return other.task_group();
        }
    }
    return "";
}

void locate_disk(
    const state::Snapshot& snapshot, const AllocView& own, protocol::AllocAnswer& response
) {
    std::vector<std::string>& reports = response.replaced_data;
    const state::StickyDisk* disk = state::disk_to_continue(snapshot, own);
    if (state::has_started(own) && (disk == nullptr || disk->owner == own.id())) {
        reports.emplace_back(
            "Starting on data that may be missing or out of date: this allocation has run before, "
            "but its node no longer has a record of it"
        );
        return;
    }
    const state::Instance instance = state::Instance::of(own);
    const auto previous = snapshot.alloc(own.details().previous_allocation);
    const bool becomes_sticky =
        previous && !model::has_sticky_disk(previous->group()) && state::has_started(*previous);
    if (becomes_sticky && (disk == nullptr || !disk->collected_at.is_zero())) {
        const state::StickyDisk plain{
            .owner = previous->id(),
            .node_id = previous->node_id(),
            .node_name = previous->node_name()
        };
        offer_disk(snapshot, own, plain, response);
        return;
    }
    if (disk != nullptr && disk->owner != own.id()) {
        offer_disk(snapshot, own, *disk, response);
        if (becomes_sticky && reports.empty()) {
            reports.emplace_back(
                "Starting on data that may be out of date: the previous version had no sticky disk"
            );
        }
    } else if (state::is_canary_beside(own) && state::current_disk(snapshot, instance) != nullptr) {
        reports.emplace_back(
            "Starting without the sticky disk's data: a canary does not take it from the approved "
            "version"
        );
    }
    if (const std::string former = reports.empty() ? former_group(snapshot, own, disk) : "";
        !former.empty()) {
        reports.push_back(fmt::format(
            "Starting without the data of group \"{}\": a renamed group does not take its sticky "
            "disk over",
            former
        ));
    }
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
    std::set<std::string> claimed_volumes;
    for (const model::TaskGroupHostVolumeClaim& one : snapshot.host_volume_claims()) {
        if (one.volume_name == source && model::is_claim_of(one, own.job(), own.task_group())) {
            claim = one.alloc_id == own.id().str() ? &one : claim;
            claimed_volumes.insert(one.volume_id + one.node_id);
        }
    }
    if (claim == nullptr) {
        // Static volumes have no claims until an upgrade is final.
        const model::Node* node = snapshot.node(own.node_id());
        return has_moved && (node == nullptr || !model::is_portable_volume(*node, source));
    }
    // An older claim proves that it is the same volume, even if that has moved to another node.
    const bool is_new_claim =
        claim->create_index >= (last ? last->alloc_modify_index() : own.create_index());
    const model::HostVolume* volume = snapshot.host_volume(own.namespace_(), claim->volume_id);
    const bool was_recreated =
        last_used_it && volume != nullptr && volume->create_index > last->create_index();
    return is_new_claim && (claimed_volumes.size() > 1 || has_moved || was_recreated);
}

void locate_data(
    const state::Snapshot& snapshot, const AllocView& own, protocol::AllocAnswer& response
) {
    if (model::has_sticky_disk(own.group())) {
        locate_disk(snapshot, own, response);
    }
    const auto last =
        own.group().volumes.empty() ? std::nullopt : state::started_before(snapshot, own);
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
        response.disk_superseded = response.disk_needed && state::is_disk_superseded(snapshot, own);
        const state::StickyDisk* current = state::disk_to_continue(snapshot, own);
        response.disk_generation = current != nullptr ? current->generation : 0;
    }
    if (const auto stopping = stopping_predecessor(snapshot, own)) {
        response.found = true;
        response.waits_for = fmt::format(
            "allocation {} on node \"{}\"", short_id(stopping->id()), stopping->node_name()
        );
        return response;
    }
    response.gone = true;
    if (model::has_instance_data(own.job(), own.group())) {
        locate_data(snapshot, own, response);
    }
    return response;
}

Duration remaining_gang_delay(const AllocView& alloc, WallTime now) {
    const auto& tracker = alloc.details().reschedule_tracker;
    if (!alloc.job().gang || !tracker || tracker->events.empty() || state::has_started(alloc)) {
        return {};
    }
    const model::RescheduleEvent& attempt = tracker->events.back();
    const Duration left = WallTime{attempt.reschedule_time} - now;
    // More than the whole delay is left only if a clock is wrong.
    return left.ns > 0 && left <= attempt.delay + seconds(1) ? left : Duration{};
}

std::optional<protocol::AllocAnswer> describe_collected_owner(
    const state::Snapshot& snapshot, const Uuid& alloc, const Uuid& node
) {
    const state::StickyDisk* disk = state::disk_owned_by(snapshot, alloc);
    if (disk == nullptr || disk->node_id != node || !state::is_disk_wanted(snapshot, *disk)) {
        return std::nullopt;
    }
    return protocol::AllocAnswer{.gone = true, .locates_data = true, .disk_needed = true};
}

std::vector<Uuid> watches_affected_by(const state::Snapshot& snapshot, const AllocView& changed) {
    std::vector<Uuid> out;
    std::optional<AllocView> link = changed;
    for (int i = 0; link && i < state::kAllocChainMax; ++i) {
        out.push_back(link->id());
        link = snapshot.alloc(link->details().next_allocation);
    }
    if (changed.job().gang && changed.has_stopped()) {
        const auto members = snapshot.allocs_of_job(changed.namespace_(), changed.job_id());
        const bool was_last = std::ranges::none_of(members, is_still_stopping);
        for (const AllocView other : members) {
            if (was_last && !other.terminal()) {
                out.push_back(other.id());
                out.push_back(other.details().previous_allocation);
            }
        }
    }
    // The group may have got its sticky disk in a later version than that of `changed`.
    const auto job = snapshot.job(changed.namespace_(), changed.job_id());
    if (runs_alone(changed.group()) ||
        (job != nullptr && std::ranges::any_of(job->task_groups, [&](const auto& group) {
             return group.name == changed.task_group() && runs_alone(group);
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
