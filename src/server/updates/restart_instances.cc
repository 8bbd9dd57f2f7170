#include "server/updates/restart_instances.h"

#include "model/allocation/unproven_restart.h"
#include "model/runs/steps.h"
#include "sched/reconcile/serving.h"
#include "state/queries/instances.h"

#include <algorithm>
#include <ranges>

namespace nl::server {
namespace {

/// Some services never register, for example with an undefined port.
constexpr Duration kServicesRegisteredWithin = seconds(10);
/// A node may also wait for the instance's open connections before it stops a task.
constexpr Duration kRestartNoticedWithin = minutes(1);

/// Returns the states of the tasks that count for health, as in a deployment.
Map<model::TaskState> lasting_tasks(const state::AllocView& alloc) {
    Map<model::TaskState> out = alloc.task_states();
    for (const model::Task& task : alloc.group().tasks) {
        if (task.lifecycle && !(task.lifecycle->sidecar && task.lifecycle->hook == "prestart")) {
            out.erase(task.name);
        }
    }
    return out;
}

bool has_failed_or_is_lost(const state::AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Failed ||
           alloc.client_status() == model::AllocClientStatus::Lost;
}

bool has_unproven_restart(const state::AllocView& alloc) {
    return std::ranges::any_of(alloc.task_states(), [](const auto& task) {
        return std::ranges::any_of(task.second.events, [](const model::TaskEvent& event) {
            return event.details.contains(model::kUnprovenRestartDetail);
        });
    });
}

/// Nodes judge the health of a service's allocation once. For others, only a long run tells.
bool has_ever_served(const state::AllocView& alloc) {
    return alloc.healthy().value_or(std::ranges::any_of(alloc.task_states(), [](const auto& task) {
        return task.second.trouble && task.second.trouble->lasted >= model::kCalmTime;
    }));
}

}  // namespace

RestartLimits restart_limits(const state::AllocView& alloc) {
    const model::TaskGroup& group = alloc.group();
    RestartLimits out{seconds(10), minutes(5), group.shutdown_delay.value_or(Duration{})};
    if (group.update && group.update->healthy_deadline > Duration{}) {
        out.min_healthy_time = group.update->min_healthy_time;
        out.deadline = group.update->healthy_deadline;
    } else if (group.migrate && group.migrate->healthy_deadline > Duration{}) {
        out.min_healthy_time = group.migrate->min_healthy_time;
        out.deadline = group.migrate->healthy_deadline;
    }
    for (const model::Task& task : group.tasks) {
        out.time_to_stop = out.time_to_stop + task.shutdown_delay + task.kill_timeout;
    }
    return out;
}

RunTimes run_times(const state::AllocView& alloc) {
    RunTimes out;
    for (const auto& [name, task] : lasting_tasks(alloc)) {
        out.last_start = std::max(out.last_start, task.started_at);
        if (task.trouble && task.trouble->failures > 0) {
            out.last_failure = std::max(out.last_failure, task.trouble->at);
            // A download or a start that has failed may well succeed at its next attempt.
            if (task.trouble->lasted > Duration{}) {
                const WallTime began{task.trouble->at.unix_ns - task.trouble->lasted.ns};
                out.crashed_run = std::max(out.crashed_run, began);
            }
        }
    }
    return out;
}

model::TaskEvent newest_event(const state::AllocView& alloc) {
    model::TaskEvent out;
    for (const auto& [name, state] : alloc.task_states()) {
        if (!state.events.empty() && state.events.back().time >= out.time) {
            out = state.events.back();
        }
    }
    return out;
}

bool is_restart_event(const model::TaskEvent& event) {
    return event.type == "Restart Signaled" || event.type == "Waiting for shutdown delay";
}

bool is_stopping_for_restart(const state::AllocView& alloc, WallTime wall) {
    const model::TaskEvent event = newest_event(alloc);
    return is_restart_event(event) &&
           wall - WallTime{event.time} < restart_limits(alloc).time_to_stop + kRestartNoticedWithin;
}

bool has_required_checks(const model::TaskGroup& group) {
    return sched::do_checks_count(group) &&
           std::ranges::any_of(sched::service_blocks_of(group), [](const model::Service* service) {
               return !service->checks.empty();
           });
}

bool is_serving(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall) {
    if (alloc.terminal() || model::runs_to_completion(alloc.job(), alloc.group())) {
        return !alloc.terminal();
    }
    bool is_paused = false;
    for (const auto& [name, task] : lasting_tasks(alloc)) {
        if (task.paused.ends_with("pause")) {
            is_paused = true;
        } else if (task.state == "pending" || task.failed) {
            return false;
        }
    }
    if (is_paused || alloc.client_status() != model::AllocClientStatus::Running) {
        return is_paused;
    }
    if (!has_required_checks(alloc.group())) {
        return true;
    }
    if (!snapshot.services_of_alloc(alloc.id()).empty()) {
        return sched::required_checks_of(snapshot, alloc) != sched::RequiredChecks::Fail;
    }
    const WallTime started = run_times(alloc).last_start;
    return (alloc.healthy().value_or(false) && alloc.deployment_status()->timestamp >= started) ||
           wall - started >= kServicesRegisteredWithin;
}

InstanceHistories::InstanceHistories(const state::Snapshot& snapshot, const model::Job& job)
    : snapshot_(snapshot), job_(job) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().create_index == job.create_index) {
            allocs_[key_of(alloc)].push_back(alloc);
            const bool is_present = !alloc.server_terminal() && !has_failed_or_is_lost(alloc) &&
                                    alloc.details().next_allocation.is_nil();
            present_[alloc.task_group()] += is_present ? 1 : 0;
        }
    }
    for (auto& [key, allocs] : allocs_) {
        std::ranges::stable_sort(allocs, {}, &state::AllocView::create_index);
    }
}

InstanceHistories::Key InstanceHistories::key_of(const state::AllocView& alloc) const {
    return state::runs_once_per_node(job_) ? Key{alloc.task_group(), alloc.node_id(), 0}
                                           : Key{alloc.task_group(), Uuid{}, alloc.name_index()};
}

std::vector<state::AllocView> InstanceHistories::current() const {
    std::vector<state::AllocView> out;
    for (const auto& [key, allocs] : allocs_) {
        const std::size_t before = out.size();
        for (const state::AllocView& alloc : allocs) {
            const bool is_replaced = alloc.client_status() == model::AllocClientStatus::Unknown &&
                                     !alloc.details().next_allocation.is_nil();
            if (!alloc.terminal() && !is_replaced) {
                out.push_back(alloc);
            }
        }
        // A successor that was withdrawn is newer than the allocation that has stayed.
        const auto failed = std::ranges::find_last_if(allocs, [](const state::AllocView& one) {
            return one.client_status() == model::AllocClientStatus::Failed &&
                   !one.server_terminal() && !one.canary() &&
                   one.details().next_allocation.is_nil();
        });
        const state::AllocView& last =
            allocs.back().server_terminal() && !failed.empty() ? failed.front() : allocs.back();
        if (out.size() == before && !last.canary() && last.details().next_allocation.is_nil() &&
            (!last.server_terminal() || is_dead(last))) {
            out.push_back(last);
        }
    }
    return out;
}

std::optional<state::AllocView> InstanceHistories::successor(
    const state::AllocView& alloc, Index since
) const {
    for (const state::AllocView& other : std::views::reverse(allocs_.at(key_of(alloc)))) {
        const bool is_in_play =
            !other.server_terminal() || other.client_status() == model::AllocClientStatus::Failed;
        if (other.create_index() > since && is_in_play && (alloc.canary() || !other.canary())) {
            return other;
        }
    }
    return std::nullopt;
}

bool InstanceHistories::is_dead(const state::AllocView& alloc) const {
    const auto group =
        std::ranges::find(job_.task_groups, alloc.task_group(), &model::TaskGroup::name);
    if (!has_failed_or_is_lost(alloc) || group == job_.task_groups.end()) {
        return false;
    }
    const bool is_current = alloc.job().version == job_.version;
    const std::int64_t present = present_.at(group->name);
    if (model::runs_to_completion(job_, *group)) {
        return !alloc.server_terminal() && is_current;
    }
    if (state::runs_once_per_node(job_)) {
        // A later version would have replaced it, unless that version excludes its node.
        const model::Node* node = snapshot_.node(alloc.node_id());
        const bool wants_node = is_current && node != nullptr &&
                                node->status == model::NodeStatus::Ready &&
                                node->scheduling_eligibility == model::NodeEligibility::Eligible;
        return !alloc.server_terminal() && (wants_node || present == 0);
    }
    // The servers stop a lost allocation even if no node can take its replacement. That instance is
    // absent, like one that was never placed.
    const bool is_absent =
        alloc.client_status() == model::AllocClientStatus::Lost && alloc.server_terminal();
    return present < group->count && (!is_absent || present == 0);
}

bool InstanceHistories::is_unproven(const state::AllocView& alloc) const {
    for (const state::AllocView& one : std::views::reverse(allocs_.at(key_of(alloc)))) {
        if (one.create_index() > alloc.create_index()) {
            continue;
        }
        // No node judges the health of a system job, so an update is what ends the doubt.
        if (state::runs_once_per_node(job_) && one.job().version != alloc.job().version) {
            return false;
        }
        if (const bool is_marked = has_unproven_restart(one); is_marked || has_ever_served(one)) {
            return is_marked;
        }
    }
    return false;
}

}  // namespace nl::server
