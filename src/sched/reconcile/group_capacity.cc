#include "sched/reconcile/group_capacity.h"

#include "sched/reconcile/availability.h"
#include "sched/reconcile/serving.h"
#include "state/queries/replacements.h"

#include <algorithm>
#include <limits>

namespace nl::sched {

GroupCapacity::GroupCapacity(const model::Job& job, const model::TaskGroup& group)
    : count_(job.type == "service" ? group.count : 0) {}

GroupCapacity::GroupCapacity(const state::Snapshot& snapshot, const state::AllocView& sample)
    : GroupCapacity(sample.job(), sample.group()) {
    const auto job = snapshot.job(sample.namespace_(), sample.job_id());
    if (job == nullptr || job->stop) {
        return;
    }
    for (const model::TaskGroup& group : job->task_groups) {
        if (group.name == sample.task_group()) {
            *this = GroupCapacity(*job, group);
        }
    }
}

bool GroupCapacity::add(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
) {
    if (alloc.terminal()) {
        return false;
    }
    const bool is_counted_on = !alloc.canary() && !is_leaving(snapshot, alloc) &&
                               is_available_alloc(snapshot, alloc, alloc.group(), wall);
    if (is_counted_on) {
        available_.insert(alloc.name_index());
    } else {
        ++others_;
    }
    return is_counted_on;
}

void GroupCapacity::keep(const state::AllocView& alloc) {
    available_.insert(alloc.name_index());
}

std::int64_t GroupCapacity::missing() const {
    return count_ > 0 ? std::max<std::int64_t>(count_ - std::ssize(available_), 0) : others_;
}

std::int64_t GroupCapacity::room(std::int64_t parallel) const {
    return std::max<std::int64_t>(parallel - missing(), 0);
}

GroupCapacity capacity_of(
    const state::Snapshot& snapshot, const state::AllocView& sample, WallTime wall
) {
    GroupCapacity out(snapshot, sample);
    for (const state::AllocView alloc :
         snapshot.allocs_of_job(sample.namespace_(), sample.job_id())) {
        if (alloc.task_group() == sample.task_group()) {
            out.add(snapshot, alloc, wall);
        }
    }
    return out;
}

bool is_planned_disruption(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
) {
    if (alloc.terminal() || alloc.canary() || alloc.job().type != "service") {
        return false;
    }
    const state::MoveRequest move = state::move_request(snapshot, alloc);
    if (move.kind != state::MoveKind::Planned) {
        return false;
    }
    // A restart is the usual remedy for an instance that hangs.
    const bool is_repair = move.owner == model::ReplacementOwner::Restart &&
                           serving_of(snapshot, alloc, wall) == Serving::Down;
    return !is_repair && (is_available_alloc(snapshot, alloc, alloc.group(), wall) ||
                          awaits_new_health_report(alloc));
}

std::int64_t room_to_stop(
    const state::Snapshot& snapshot, const state::AllocView& planned, WallTime wall
) {
    GroupCapacity capacity(snapshot, planned);
    for (const state::AllocView alloc :
         snapshot.allocs_of_job(planned.namespace_(), planned.job_id())) {
        if (alloc.task_group() != planned.task_group()) {
            continue;
        }
        if (is_planned_disruption(snapshot, alloc, wall) && !awaits_new_health_report(alloc)) {
            capacity.keep(alloc);
        } else {
            capacity.add(snapshot, alloc, wall);
        }
    }
    const bool is_update =
        state::move_request(snapshot, planned).owner == model::ReplacementOwner::Template;
    return capacity.room((is_update ? update_parallel : migrate_parallel)(planned.group()));
}

std::int64_t migrate_parallel(const model::TaskGroup& group) {
    return group.migrate ? std::max<std::int64_t>(group.migrate->max_parallel, 1) : 1;
}

std::int64_t update_parallel(const model::TaskGroup& group) {
    // In Nomad, 0 means all at once.
    const std::int64_t given = group.update ? group.update->max_parallel : 1;
    return given > 0 ? given : std::numeric_limits<std::int32_t>::max();
}

}  // namespace nl::sched
