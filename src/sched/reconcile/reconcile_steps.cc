// Reconciles workflow groups whose step is not running. They keep their allocations.
#include "base/check.h"
#include "model/runs/steps.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>

namespace nl::sched {
namespace {

/// Returns true for a live allocation that should keep running and is not a canary.
bool is_instance(const ExistingAlloc& alloc, const model::TaskGroup& group) {
    return !model::is_terminal(alloc.client) && alloc.desired == model::AllocDesiredStatus::Run &&
           !alloc.canary && find_group(*alloc.job, group.name) != nullptr;
}

bool has_static_port(const model::TaskGroup& group, std::int64_t value) {
    return std::ranges::any_of(group.networks, [&](const auto& network) {
        return std::ranges::count(network.reserved_ports, value, &model::Port::value) > 0;
    });
}

/// Returns true if a static port moves from the group that was `before` to `receiver`.
bool hands_over_port(
    const model::TaskGroup& before, const model::TaskGroup& now, const model::TaskGroup& receiver
) {
    return std::ranges::any_of(before.networks, [&](const auto& network) {
        return std::ranges::any_of(network.reserved_ports, [&](const model::Port& port) {
            return has_static_port(receiver, port.value) && !has_static_port(now, port.value);
        });
    });
}

}  // namespace

StepGate gate_of(const model::Job& job, const model::TaskGroup& group, const model::RunStep* step) {
    const bool lasts = job.type == "service" && !model::runs_to_completion(job, group);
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

std::size_t Reconciler::parallel_room(std::int64_t limit, const Sorted& sorted, std::size_t count) {
    // Replacements of existing allocations are not limited.
    const std::size_t all = count + sorted.reschedule.size() + sorted.lost.size();
    if (limit <= 0) {
        return all;
    }
    std::int64_t live = std::ssize(sorted.exiting);
    for (const auto* list : {&sorted.keep, &sorted.migrate, &sorted.unknown, &sorted.replaced}) {
        live +=
            std::ranges::count_if(*list, [](const Alloc* alloc) { return !is_finished(*alloc); });
    }
    return static_cast<std::size_t>(std::max<std::int64_t>(limit - live, 0));
}

bool Reconciler::end_group(const model::TaskGroup& group, const Allocs& all) {
    // Fast path: most steps of a large workflow have finished and need no changes.
    if (!std::ranges::all_of(all, [](const Alloc* a) { return is_finished(*a); })) {
        stop_group(group.name, all);
        out_.groups[group.name].group = &group;
    }
    return true;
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
        // An allocation of an earlier version runs to completion, unless its run has abandoned the
        // step.
        const model::RunStep* own = step_of(*alloc->job, group.name);
        if (is_lost(*alloc)) {
            mark_lost(*alloc);
            ++changes.counts.stop;
        } else if (alloc->desired == AllocDesiredStatus::Run &&
                   (alloc->migrate || own == nullptr || model::is_over(own->state))) {
            stop_surplus(*alloc, changes);
        } else {
            ++changes.counts.ignore;
        }
    }
    return true;
}

void Reconciler::keep_serving(GroupPass& pass) {
    GroupChanges& changes = pass.changes;
    Sorted& sorted = pass.sorted;
    const Allocs successors = take_successors(pass);
    keep_best(pass, sorted.keep);
    keep_best(pass, sorted.unknown);
    changes.counts.ignore += static_cast<std::int64_t>(sorted.keep.size() + sorted.unknown.size());
    const auto replace = [&](PlaceRequest request) {
        place(changes, std::move(request));
        ++changes.counts.place;
    };
    for (const Alloc* alloc : sorted.migrate) {
        if (pass.places.claim(alloc->name_index)) {
            replace(replacement(*alloc, pass, kStoppedByMigration));
        } else {
            stop(*alloc, kStoppedByUpdate);
        }
    }
    for (const Alloc* alloc : sorted.reschedule) {
        if (pass.places.claim(alloc->name_index)) {
            replace(rescheduled(*alloc, pass));
        }
    }
    for (const Alloc* alloc : sorted.lost) {
        mark_lost(*alloc);
        if (pass.places.claim(alloc->name_index)) {
            PlaceRequest request = replacement(*alloc, pass, {});
            request.stop_previous.reset();
            replace(std::move(request));
        }
    }
    stand_in(pass);
    place_successors(pass, successors);
    for (std::uint32_t index = 0; pass.places.vacant() > 0; ++index) {
        if (pass.places.claim(index)) {
            place_vacant(pass, index);
        }
    }
}

bool Reconciler::hold_service(const model::TaskGroup& group, const Allocs& all) {
    GroupPass pass = begin_group(group, all, true);
    look_at_deployment(pass);
    // The version that serves decides how many there are. A job that was stopped has none until
    // its steps have run again.
    const model::Job* serving = pass.versions.baseline();
    const bool has_instances =
        !pass.sorted.reschedule.empty() ||
        std::ranges::any_of(all, [&](const Alloc* alloc) { return is_instance(*alloc, group); });
    std::int64_t wanted = 0;
    if (serving != nullptr &&
        (has_instances || (serving != in_.job && !pass.versions.was_interrupted()))) {
        wanted = find_group(*serving, group.name)->count;
    } else if (has_instances) {
        // Their version is no longer stored: they keep running, but none is added.
        wanted = std::ssize(pass.sorted.keep) + std::ssize(pass.sorted.unknown);
    }
    // The step that needs the port may be one that this group waits for, so that neither could
    // start.
    const auto needs_its_port = [&](const model::TaskGroup& other) {
        const model::RunStep* step = step_of(*in_.job, other.name);
        return step != nullptr && step->state == model::StepState::Running &&
               (!other.update || other.update->canary == 0) &&
               hands_over_port(*find_group(*serving, group.name), group, other);
    };
    const bool is_waiting = step_ != nullptr && step_->state == model::StepState::Waiting;
    const bool is_in_the_way = serving != nullptr && is_waiting &&
                               std::ranges::any_of(in_.job->task_groups, needs_its_port);
    pass.places.count =
        is_in_the_way ? 0 : static_cast<std::size_t>(std::max<std::int64_t>(wanted, 0));
    keep_serving(pass);
    // Start the deployment before anything is placed, so that users see it wait for earlier steps
    // and fail with them.
    if (group.update && group.update->max_parallel > 0 && in_.job->type == "service" &&
        is_waiting) {
        const bool has_outdated = std::ranges::any_of(all, [&](const Alloc* alloc) {
            return is_instance(*alloc, group) && !same_version(*alloc, *in_.job);
        });
        open_deployment(pass, has_outdated);
    }
    // A skipped step does not block the deployment.
    const bool is_passed_over = step_ != nullptr && step_->state == model::StepState::Skipped;
    if (is_passed_over) {
        passed_over_.insert(group.name);
    }
    return is_passed_over;
}

}  // namespace nl::sched
