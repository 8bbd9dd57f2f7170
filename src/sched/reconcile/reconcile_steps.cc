// Groups of workflows whose step does not run: they keep what they have.
#include "base/check.h"
#include "model/runs/steps.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>

namespace nl::sched {

StepGate gate_of(const model::Job& job, const model::TaskGroup& group, const model::RunStep* step) {
    const bool lasts = job.type == "service" && !model::runs_to_end(job, group);
    if (step == nullptr) {
        return lasts ? StepGate::Open : StepGate::Over;
    }
    switch (step->state) {
        case model::StepState::Waiting:
            return StepGate::Closed;
        case model::StepState::Running:
        case model::StepState::Retrying:
            return StepGate::Open;
        case model::StepState::Succeeded:
        case model::StepState::Failed:
            return lasts ? StepGate::Open : StepGate::Over;
        case model::StepState::Skipped:
        case model::StepState::Unreached:
        case model::StepState::Stopped:
            return lasts ? StepGate::Closed : StepGate::Over;
    }
    NL_UNREACHABLE();
}

const model::RunStep* Reconciler::step_of(const model::Job& job, std::string_view group) const {
    return in_.step_of ? in_.step_of(job, group) : nullptr;
}

bool Reconciler::is_earlier_attempt(const Alloc& alloc) const {
    return step_ != nullptr && is_finished(alloc) && alloc.create_index < step_->since &&
           !(step_->keeps_results && alloc.client == AllocClientStatus::Complete &&
             alloc.desired == AllocDesiredStatus::Run);
}

std::size_t Reconciler::parallel_room(
    const model::TaskGroup& group, const Sorted& sorted, std::size_t count
) {
    // Whatever there is may be replaced as often as it has to be.
    const std::size_t all = count + sorted.reschedule.size() + sorted.lost.size();
    if (group.max_parallel <= 0) {
        return all;
    }
    std::int64_t live = 0;
    for (const auto* list : {&sorted.keep, &sorted.migrate, &sorted.unknown, &sorted.replaced}) {
        live +=
            std::ranges::count_if(*list, [](const Alloc* alloc) { return !is_finished(*alloc); });
    }
    return static_cast<std::size_t>(std::max<std::int64_t>(group.max_parallel - live, 0));
}

bool Reconciler::hold_work(const model::TaskGroup& group, const Allocs& all) {
    if (all.empty()) {
        return true;
    }
    GroupChanges& changes = out_.groups[group.name];
    changes.group = &group;
    for (const Alloc* alloc : all) {
        if (is_finished(*alloc)) {
            continue;
        }
        // What an earlier version began goes on to its end, unless that run has given it up.
        const model::RunStep* own = step_of(*alloc->job, group.name);
        if (alloc->node == NodeCondition::Down) {
            mark_lost(*alloc);
            ++changes.counts.stop;
        } else if (alloc->desired == AllocDesiredStatus::Run &&
                   (alloc->migrate || own == nullptr || model::is_over(own->state))) {
            stop(*alloc, kStoppedByUpdate);
            ++changes.counts.stop;
        } else {
            ++changes.counts.ignore;
        }
    }
    return true;
}

bool Reconciler::hold_service(const model::TaskGroup& group, const Allocs& all) {
    GroupChanges& changes = out_.groups[group.name];
    changes.group = &group;
    Sorted sorted = sort(group, all);
    // The version that serves decides how many there are.
    const model::Job* serving = nullptr;
    std::size_t outdated = 0;
    for (const Alloc* alloc : all) {
        const bool counts = !is_finished(*alloc) && alloc->desired == AllocDesiredStatus::Run &&
                            !alloc->canary && find_group(*alloc->job, group.name) != nullptr;
        if (counts && (serving == nullptr || alloc->job->version > serving->version)) {
            serving = alloc->job;
        }
        outdated += counts && !same_version(*alloc, *in_.job) ? 1U : 0U;
    }
    for (const auto* list : {&sorted.reschedule, &sorted.lost}) {
        for (const Alloc* alloc : *list) {
            if (serving == nullptr && find_group(*alloc->job, group.name) != nullptr) {
                serving = alloc->job;
            }
        }
    }
    const std::int64_t wanted = serving == nullptr ? 0 : find_group(*serving, group.name)->count;
    const auto count = static_cast<std::size_t>(std::max<std::int64_t>(wanted, 0));
    NameIndexes names;
    std::size_t filled = 0;
    keep_best(group, sorted.keep, count, names, filled, changes);
    keep_best(group, sorted.unknown, count, names, filled, changes);
    changes.counts.ignore += static_cast<std::int64_t>(sorted.keep.size() + sorted.unknown.size());
    const auto replace = [&](const Alloc& alloc, PlaceRequest request) {
        request.job = find_group(*alloc.job, group.name) != nullptr ? alloc.job : serving;
        place(changes, std::move(request));
        ++changes.counts.place;
    };
    for (const Alloc* alloc : sorted.migrate) {
        if (claim(*alloc, count, names, filled)) {
            replace(*alloc, replacement(*alloc, group, true, kStoppedByMigration));
        } else {
            stop(*alloc, kStoppedByUpdate);
        }
    }
    for (const Alloc* alloc : sorted.reschedule) {
        if (claim(*alloc, count, names, filled)) {
            replace(*alloc, rescheduled(*alloc, group, true));
        }
    }
    for (const Alloc* alloc : sorted.lost) {
        mark_lost(*alloc);
        if (claim(*alloc, count, names, filled)) {
            PlaceRequest request = replacement(*alloc, group, true, {});
            request.stop_previous.reset();
            replace(*alloc, std::move(request));
        }
    }
    stand_in(group, sorted, count, names, filled, changes, true);
    for (std::uint32_t index = 0; filled < count; ++index) {
        if (names.insert(index)) {
            ++filled;
            place(changes, {.group = group.name, .name_index = index, .job = serving});
            ++changes.counts.place;
        }
    }
    // The update begins now, although nothing of it is placed yet: whoever follows the deployment
    // sees it wait for the steps before it, and fail with them.
    if (group.update && group.update->max_parallel > 0 && in_.job->type == "service" &&
        step_ != nullptr && step_->state == model::StepState::Waiting) {
        open_deployment(group, all, outdated, 0, group.update->canary > 0 && outdated > 0);
    }
    // One that is passed over holds up nobody.
    const bool is_passed_over = step_ != nullptr && step_->state == model::StepState::Skipped;
    if (is_passed_over) {
        nothing_to_try_.insert(group.name);
        passed_over_.insert(group.name);
    }
    return is_passed_over;
}

}  // namespace nl::sched
