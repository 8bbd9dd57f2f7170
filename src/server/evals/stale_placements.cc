#include "server/evals/stale_placements.h"

#include "model/runs/steps.h"
#include "sched/reconcile/failure_limit.h"
#include "sched/reconcile/group_capacity.h"
#include "state/commands/array_changes.h"
#include "state/queries/item_controls.h"
#include "state/queries/replacements.h"

#include <map>
#include <optional>
#include <set>
#include <string>

namespace nl::server {
namespace {

bool has_step_ended(
    const state::Snapshot& snapshot, const model::Plan& plan, const model::PlanGroup& group
) {
    const model::Run* run = snapshot.run_of_version(*plan.job);
    const model::RunStep* step =
        run == nullptr ? nullptr : snapshot.run_step(run->id, group.task_group);
    return step != nullptr && step->modify_index > plan.snapshot_index &&
           !model::is_running(step->state);
}

/// Returns the step of a job that has only one, or null.
const model::RunStep* only_step(const state::Snapshot& snapshot, const model::Job& job) {
    const bool is_array = job.task_groups.size() == 1 && model::is_workflow(job);
    const model::Run* run = is_array ? snapshot.run_of_version(job) : nullptr;
    return run == nullptr ? nullptr : snapshot.run_step(run->id, job.task_groups[0].name);
}

/// Returns true if a submitted array has got other limits, or may start no more items.
bool has_array_changed(const state::Snapshot& snapshot, const model::Job& planned) {
    const auto stored = snapshot.job_version(planned.namespace_, planned.id, planned.version);
    if (stored == nullptr || stored->task_groups.size() != 1) {
        return false;
    }
    const bool has_new_limits = stored->job_modify_index != planned.job_modify_index &&
                                !state::commands::has_same_item_limits(
                                    stored->task_groups.front(), planned.task_groups.front()
                                );
    const model::JobSummary* summary = snapshot.job_summary(planned.namespace_, planned.id);
    return has_new_limits || (summary != nullptr && summary->paused) ||
           sched::has_reached_failure_limit(snapshot, *stored);
}

}  // namespace

std::vector<std::uint32_t> stale_placements(
    const state::Snapshot& snapshot, const model::Plan& plan, WallTime now
) {
    std::vector<std::uint32_t> out;
    if (plan.job == nullptr || snapshot.index() == plan.snapshot_index) {
        return out;
    }
    std::set<Uuid> stopped;
    for (const model::PlannedStop& stop : plan.stops) {
        if (stop.stop && !stop.client_status) {
            stopped.insert(stop.alloc_id);
        }
    }
    std::map<std::string, std::optional<std::int64_t>> rooms;
    const auto is_stale = [&](const state::AllocView& previous) {
        const bool has_changed = previous.modify_index() > plan.snapshot_index;
        if (model::runs_to_completion(previous.job(), previous.group())) {
            const bool has_succeeded =
                !previous.server_terminal() &&
                previous.client_status() == model::AllocClientStatus::Complete;
            return has_changed && has_succeeded;
        }
        if (!stopped.contains(previous.id()) ||
            !sched::is_planned_disruption(snapshot, previous, now)) {
            return false;
        }
        auto& room = rooms[previous.task_group()];
        room = room ? room : sched::room_to_stop(snapshot, previous, now);
        return --*room < 0;
    };
    const model::RunStep* array = only_step(snapshot, *plan.job);
    const bool is_outdated =
        array != nullptr && !plan.placements.empty() && has_array_changed(snapshot, *plan.job);
    std::set<std::uint32_t> ended;
    for (std::uint32_t group = 0; group < plan.groups.size(); ++group) {
        if (has_step_ended(snapshot, plan, plan.groups[group])) {
            ended.insert(group);
        }
    }
    for (const model::Placement& placement : plan.placements) {
        if (is_outdated || ended.contains(placement.group) ||
            state::is_item_cancelled(array, placement.name_index)) {
            out.push_back(placement.number);
            continue;
        }
        if (placement.previous_allocation.is_nil()) {
            continue;
        }
        const auto previous = snapshot.alloc(placement.previous_allocation);
        if (previous && is_stale(*previous)) {
            out.push_back(placement.number);
        }
    }
    return out;
}

}  // namespace nl::server
