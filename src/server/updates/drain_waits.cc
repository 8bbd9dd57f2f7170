#include "server/updates/drain_waits.h"

#include "model/allocation/instance_data.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "server/updates/replacements.h"
#include "state/queries/sticky_disks.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>
#include <vector>

namespace nl::server {
namespace {

constexpr std::size_t kDrainWaitsNamed = 5;
/// Every drain starts and stops tasks, so that is worth an event only when it takes long.
constexpr Duration kSlowStepNamedAfter = minutes(1);

/// Returns true if another allocation of the group has just been placed, and so may end the wait.
bool has_starting_instance(
    const state::Snapshot& snapshot, const state::AllocView& own, WallTime wall
) {
    return std::ranges::any_of(
        snapshot.allocs_of_job(own.namespace_(), own.job_id()),
        [&](const state::AllocView other) {
            return other.task_group() == own.task_group() && !other.terminal() &&
                   other.client_status() != model::AllocClientStatus::Unknown &&
                   other.node_id() != own.node_id() && other.healthy().value_or(true) &&
                   wall < WallTime{other.create_time()} + kSlowStepNamedAfter &&
                   !sched::is_available_alloc(snapshot, other, other.group(), wall);
        }
    );
}

/// Returns what the allocations of this one's group wait for, or "".
std::string wait_of_group(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
) {
    const std::string group = fmt::format("{}.{}", alloc.job_id(), alloc.task_group());
    if (alloc.job().type == "batch") {
        return fmt::format("the batch work of {} to finish", group);
    }
    if (alloc.job().type != "service") {
        return "";
    }
    if (lacks_room(snapshot, alloc)) {
        return fmt::format("room for {} on another node", group);
    }
    if (const model::AllocReplacement* failed = failed_replacement(alloc);
        failed != nullptr &&
        failed->failed_at >= snapshot.node(alloc.node_id())->drain_strategy->started_at) {
        return fmt::format("a healthy successor of {} (the last one: {})", group, failed->failure);
    }
    const bool is_held = sched::room_to_stop(snapshot, alloc, wall) == 0;
    if (is_held && !has_starting_instance(snapshot, alloc, wall)) {
        return fmt::format("the unavailable instances of {} to recover", group);
    }
    return "";
}

/// Returns what an allocation that has ended, or was told to, has held the drain up for, or "".
std::string wait_of_ending_alloc(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
) {
    if (wall < WallTime{alloc.modify_time()} + kSlowStepNamedAfter) {
        return "";
    }
    if (!alloc.has_stopped()) {
        return fmt::format("the node to confirm that {} has stopped", alloc.name());
    }
    return has_disk_to_copy(snapshot, alloc)
               ? fmt::format("a successor to copy the disk of {}", alloc.name())
               : "";
}

}  // namespace

bool has_disk_to_copy(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const state::StickyDisk* disk =
        model::migrates_disk(alloc.group()) ? state::disk_owned_by(snapshot, alloc.id()) : nullptr;
    if (disk == nullptr) {
        return false;
    }
    const model::Evaluation* retry = snapshot.eval(alloc.details().followup_eval_id);
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    const bool is_rescheduled = retry != nullptr && !model::is_terminal(retry->status) &&
                                !alloc.server_terminal() && job != nullptr && !job->stop;
    return is_rescheduled || state::is_disk_awaited(snapshot, alloc);
}

std::string drain_wait(const state::Snapshot& snapshot, const model::Node& node, WallTime wall) {
    std::set<std::tuple<std::string, std::string, std::string>> groups;
    std::set<std::string> waits;
    for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
        if (!alloc.terminal() &&
            groups.emplace(alloc.namespace_(), alloc.job_id(), alloc.task_group()).second) {
            waits.insert(wait_of_group(snapshot, alloc, wall));
        } else if (alloc.terminal()) {
            waits.insert(wait_of_ending_alloc(snapshot, alloc, wall));
        }
    }
    waits.erase("");
    std::vector<std::string> named(waits.begin(), waits.end());
    if (named.size() > kDrainWaitsNamed) {
        named.resize(kDrainWaitsNamed);
        named.push_back(fmt::format("{} more groups", waits.size() - kDrainWaitsNamed));
    }
    return fmt::to_string(fmt::join(named, "; "));
}

std::optional<model::NodeEvent> new_drain_wait_event(
    const state::Snapshot& snapshot, const model::Node& node, WallTime wall
) {
    std::string waits_for = drain_wait(snapshot, node, wall);
    if (waits_for.empty()) {
        return std::nullopt;
    }
    for (const model::NodeEvent& event : node.events | std::views::reverse) {
        if (event.subsystem != "Drain") {
            continue;
        }
        const auto known = event.details.find("waits_for");
        if (known != event.details.end() && known->second == waits_for) {
            return std::nullopt;
        }
        break;
    }
    model::NodeEvent event{
        .message = "Node drain waits for " + waits_for, .subsystem = "Drain", .timestamp = wall
    };
    event.details.emplace("waits_for", std::move(waits_for));
    return event;
}

}  // namespace nl::server
