// Keeps an instance on the node that has its sticky disk or host volume. Claims of host
// volumes are stricter, and are checked with the constraints (sched/feasible).

#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/volume_claim.h"
#include "sched/place/placer_pass.h"
#include "state/queries/sticky_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace nl::sched {
namespace {

/// Machines that lost power together boot within this time of each other.
constexpr Duration kReturnWait = minutes(5);

/// Returns when the node came back from an outage that it may have shared with `lost`, or zero.
WallTime return_time(const model::Node& node, const model::Node& lost) {
    // If the servers were down too, they never saw the node missing.
    std::int64_t time = 0;
    if (const auto at = node.attributes.find(model::kRebootedAtAttribute);
        at != node.attributes.end()) {
        std::from_chars(at->second.data(), at->second.data() + at->second.size(), time);
    }
    if (node.last_missed_heartbeat_index != Index{} &&
        node.status_updated_at >= lost.status_updated_at) {
        time = std::max(time, node.status_updated_at);
    }
    return WallTime{} + seconds(time);
}

}  // namespace

bool Placer::may_return_soon(const state::StickyDisk& disk) {
    const model::Node* lost = snapshot_.node(disk.node_id);
    const auto owner = snapshot_.alloc(disk.owner);
    if (lost == nullptr || lost->status == model::NodeStatus::Ready ||
        (owner && owner->details().desired_transition.abandon_disk.value_or(false))) {
        return false;
    }
    WallTime end{};
    for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
        const WallTime returned = return_time(candidate(position), *lost);
        // A node's clock may be wrong, and must not prolong the wait.
        if (returned <= in_.now + seconds(1) && returned + kReturnWait > in_.now) {
            end = std::min(end.is_zero() ? returned + kReturnWait : end, returned + kReturnWait);
        }
    }
    disk_wait_end_ = std::max(disk_wait_end_, end);
    return !end.is_zero();
}

std::optional<Placer::Home> Placer::home_of(Pass& pass, const PlaceRequest& request) {
    const auto any_volume = [&](const auto& predicate) {
        return std::ranges::any_of(pass.group.volumes, [&](const auto& entry) {
            return predicate(pass.job, pass.group, entry.second);
        });
    };
    // A canary starts with an empty disk, wherever it runs.
    const bool has_disk = model::has_sticky_disk(pass.group) && !request.canary;
    const bool has_own_volume = any_volume(model::stores_instance_data);
    // After a failure another node is the better choice, unless data would be left behind.
    const bool stays = request.is_reschedule
                           ? has_own_volume || (has_disk && !model::migrates_disk(pass.group))
                           : has_disk || any_volume(model::stores_service_data);
    if (!stays) {
        return std::nullopt;
    }
    const Uuid previous = request.previous == nullptr ? Uuid{} : request.previous->id;
    const state::Instance instance{pass.job, pass.group, request.name_index};
    const state::StickyDisk* disk =
        has_disk ? state::disk_to_continue(snapshot_, instance, !previous.is_nil()) : nullptr;
    const auto last = disk != nullptr ? snapshot_.alloc(disk->owner)
                                      : state::last_started(snapshot_, instance, previous);
    // A canary runs alongside the allocation that has the data, so it cannot take that data over.
    const bool is_in_use =
        last && !last->terminal() && last->id() != previous && !released_.contains(last->id());
    if (is_in_use || (disk == nullptr && !last)) {
        return std::nullopt;
    }
    Home home{
        .position = position_of(last ? last->node_id() : disk->node_id),
        .node_name = last ? last->node_name() : disk->node_name
    };
    // The stopping allocation's resources, such as a static port, are about to be released.
    const bool frees_room = has_own_volume && home.position && pass.feasible[*home.position] != 0 &&
                            last && last->server_terminal() && last->holds_resources();
    home.is_required =
        frees_room ||
        (disk != nullptr && (pass.feasibility.is_pinned_by_disk(*disk, request.name_index) ||
                             (model::migrates_disk(pass.group) && may_return_soon(*disk))));
    return home;
}

bool Placer::must_wait_for(Pass& pass, const Home& home) {
    if (!home.is_required) {
        return false;
    }
    // A constraint such as distinct_hosts would block it forever.
    const auto refusal = home.position ? pass.refused.find(*home.position) : pass.refused.end();
    if (refusal != pass.refused.end() && !refusal->second.exhausted) {
        return false;
    }
    const std::string why = fmt::format(
        "{} \"{}\"{}",
        model::kDataOnNodePhrase,
        home.node_name,
        home.position ? "" : ", which is ineligible or not connected"
    );
    for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
        if (position != home.position && pass.feasible[position] != 0 &&
            pass.refused.try_emplace(position, Refusal{why, false}).second) {
            pass.try_again.push_back(position);
        }
    }
    return true;
}

}  // namespace nl::sched
