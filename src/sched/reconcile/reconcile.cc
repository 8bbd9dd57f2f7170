#include "sched/reconcile/reconcile.h"

#include "base/check.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/reschedule.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>
#include <map>
#include <utility>

namespace nl::sched {

Changes Reconciler::run() {
    close_old_deployments();
    std::map<std::string_view, Allocs> by_group;
    for (const Alloc& alloc : in_.allocs) {
        NL_ASSERT(alloc.job != nullptr);
        by_group[alloc.group].push_back(&alloc);
    }
    const bool stopped = in_.job == nullptr || in_.job->stop;
    bool complete = true;
    if (!stopped) {
        const Allocs none;
        for (const auto& group : in_.job->task_groups) {
            const auto own = by_group.find(group.name);
            complete &= compute_group(group, own == by_group.end() ? none : own->second);
            if (own != by_group.end()) {
                by_group.erase(own);
            }
        }
    }
    for (const auto& [name, allocs] : by_group) {
        stop_group(name, allocs);
    }
    if (!stopped && complete) {
        finish_deployment();
    }
    return std::move(out_);
}

void Reconciler::stop_group(std::string_view name, const Allocs& allocs) {
    GroupChanges& changes = out_.groups[std::string(name)];
    for (const Alloc* alloc : allocs) {
        if (is_finished(*alloc)) {
            continue;
        }
        if (is_lost(*alloc)) {
            mark_lost(*alloc);
        } else if (alloc->desired == AllocDesiredStatus::Run) {
            stop(*alloc, kStoppedByUpdate);
        } else {
            continue;
        }
        ++changes.counts.stop;
    }
}

void Reconciler::stop(const Alloc& alloc, std::string_view description) {
    out_.stops.push_back({.alloc = &alloc, .description = description});
}

void Reconciler::mark_lost(const Alloc& alloc) {
    out_.stops.push_back(
        {.alloc = &alloc, .description = kStoppedLost, .client_status = AllocClientStatus::Lost}
    );
}

void Reconciler::stop_surplus(const Alloc& alloc, GroupChanges& changes) {
    stop(alloc, kStoppedByUpdate);
    ++changes.counts.stop;
}

Reconciler::GroupPass Reconciler::begin_group(
    const model::TaskGroup& group, const Allocs& all, bool waits
) {
    GroupChanges& changes = out_.groups[group.name];
    changes.group = &group;
    Sorted sorted = sort(group, all);
    const auto is_outdated = [&](const Alloc* alloc) {
        const UpdateKind kind = alloc->canary ? UpdateKind::None : update_kind(*alloc, group);
        return kind == UpdateKind::Destructive ||
               (kind == UpdateKind::InSteps && needs_trial(*alloc->job, *in_.job, group.name));
    };
    const bool has_outdated =
        group.update && group.update->canary > 0 && std::ranges::any_of(sorted.keep, is_outdated);
    const bool has_serving_outdated =
        has_outdated && std::ranges::any_of(sorted.keep, [&](const Alloc* alloc) {
            return serves(*alloc) && is_outdated(alloc);
        });
    return {
        .group = group,
        .all = all,
        .changes = changes,
        .sorted = std::move(sorted),
        .versions = GroupVersions(
            *in_.job,
            group,
            in_.history,
            all,
            {.deployment = deployment_,
             .waits = waits,
             .has_outdated = has_outdated,
             .has_serving_outdated = has_serving_outdated,
             .skips_canaries = std::ranges::count(in_.without_canaries, group.name) > 0 ||
                               (in_.has_one_writer && in_.has_one_writer(group))}
        )
    };
}

PlaceRequest Reconciler::replacement(
    const Alloc& alloc, const GroupPass& pass, std::string_view description
) const {
    PlaceRequest request{
        .group = pass.group.name,
        .name_index = alloc.name_index,
        .canary = alloc.canary,
        .job = alloc.canary ? in_.job : pass.versions.version_for(alloc.name_index, &alloc),
        .previous = &alloc
    };
    request.stop_previous = StopRequest{.alloc = &alloc, .description = description};
    if (alloc.tracker != nullptr && same_version(alloc, *request.job)) {
        request.tracker = *alloc.tracker;
    }
    return request;
}

PlaceRequest Reconciler::rescheduled(const Alloc& alloc, const GroupPass& pass) const {
    const model::TaskGroup& group = pass.group;
    PlaceRequest request = replacement(alloc, pass, kStoppedRescheduled);
    request.stop_previous->rescheduled = true;
    request.is_reschedule = true;
    if (!same_version(alloc, *request.job)) {
        // A new version begins anew.
        return request;
    }
    const model::ReschedulePolicy none;
    const auto& policy = group.reschedule_policy ? *group.reschedule_policy : none;
    const model::RescheduleTracker* attempts = attempts_for(alloc);
    request.tracker = extended_tracker(
        policy,
        attempts,
        {.reschedule_time = in_.now.unix_ns,
         .prev_alloc_id = alloc.id,
         .prev_node_id = alloc.node_id,
         .delay = next_reschedule_delay(policy, attempts, seen_last(alloc))}
    );
    return request;
}

void Reconciler::place(GroupChanges& changes, PlaceRequest request) {
    NL_ASSERT(request.job != nullptr);
    changes.place.push_back(std::move(request));
}

void Reconciler::follow_up(const Alloc& alloc, WallTime at, std::string_view triggered_by) {
    for (FollowUp& f : out_.follow_ups) {
        if (f.triggered_by == triggered_by && at >= f.at && at <= f.at + kFollowUpWindow) {
            // The evaluation must not come before the last of its allocations is due.
            f.allocs.push_back(&alloc);
            return;
        }
    }
    out_.follow_ups.push_back({at, triggered_by, {&alloc}});
}

Changes reconcile(const ReconcileInput& input) {
    return Reconciler(input).run();
}

}  // namespace nl::sched
