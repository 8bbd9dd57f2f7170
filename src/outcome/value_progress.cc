#include "outcome/value_progress.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::outcome {
namespace {

/// Notes an allocation that has stopped or failed since the change.
void note_ended(ValueProgress& progress, const Allocation& alloc, std::int64_t index) {
    const Replacement& replacement = alloc.replacement;
    const bool has_failed = alloc.status == Allocation::Status::Failed && alloc.is_wanted;
    progress.has_dead_instance |= has_failed && !alloc.has_successor && !alloc.awaits_reschedule;
    if (replacement.owner == Replacement::Owner::Template && replacement.create_index > index) {
        progress.has_stopped_first |= replacement.stops_first;
        progress.awaits_result |= replacement.is_open;
        if (replacement.has_failed && replacement.stops_first) {
            progress.failure = fmt::format(
                "a new allocation failed: {}. The old one had to stop first", replacement.failure
            );
            progress.failed_alloc = replacement.successor;
            progress.is_down = true;
        }
        return;
    }
    const bool has_change = alloc.create_index > index || alloc.rollout.has_taken;
    if (has_failed && has_change && alloc.modify_index > index) {
        progress.crashed_alloc = alloc.id;
    }
}

void note_live(
    ValueProgress& progress, const Allocation& alloc, std::int64_t index, bool is_repeated
) {
    const Rollout& rollout = alloc.rollout;
    const Replacement& replacement = alloc.replacement;
    // After an old change, a new allocation may have any other reason.
    const bool is_new = !is_repeated && alloc.create_index > index;
    const bool is_unhealthy =
        !rollout.is_waiting && rollout.has_taken && rollout.is_healthy == false;
    const bool is_on_trial = !rollout.is_healthy.has_value() && (rollout.has_taken || is_new);
    // A drain may wait for room until its deadline, and holds the change back meanwhile.
    const bool is_drained = replacement.owner == Replacement::Owner::Drain;
    progress.has_live = true;
    progress.awaits_result |= replacement.is_pending && !is_drained;
    if (replacement.rejects_waiting_change && replacement.failed_index <= index) {
        progress.is_stale = true;
    } else if (replacement.rejects_waiting_change) {
        progress.failure = fmt::format(
            "a new allocation failed: {}. The old one keeps running with the previous value",
            replacement.failure
        );
        progress.failed_alloc = replacement.successor;
    } else if (is_unhealthy && alloc.modify_index > index) {
        progress.failure = "an allocation is unhealthy: " + rollout.why;
        progress.failed_alloc = alloc.id;
    } else if (rollout.is_waiting || replacement.is_pending || is_on_trial) {
        progress.is_open = true;
        progress.is_moving |= !is_drained && (!rollout.is_waiting || rollout.has_turn);
    }
}

/// Returns true if an allocation has taken the place of this one, which has ended.
bool has_recovered(const Allocations& allocs, const Allocation& ended) {
    return std::ranges::any_of(allocs, [&](const Allocation& one) {
        return one.name == ended.name && one.runs();
    });
}

}  // namespace

ValueProgress progress_of_value(const Allocations& allocs, std::int64_t index, bool is_repeated) {
    ValueProgress progress;
    for (const Allocation& alloc : allocs) {
        // Of the allocations that have ended since an old change, most say nothing about it.
        const bool has_failed_with_it =
            alloc.replacement.has_failed ||
            (alloc.rollout.has_taken && alloc.rollout.is_healthy != true);
        if (alloc.is_live()) {
            note_live(progress, alloc, index, is_repeated);
        } else if (!is_repeated || alloc.replacement.is_open ||
                   (has_failed_with_it && !has_recovered(allocs, alloc))) {
            note_ended(progress, alloc, index);
        }
    }
    progress.is_open = (progress.is_open || progress.awaits_result) && !progress.is_stale;
    if (progress.failure.empty() && !progress.awaits_result && !progress.crashed_alloc.empty()) {
        progress.failure = "an allocation failed";
        progress.failed_alloc = progress.crashed_alloc;
        progress.is_down = true;
    }
    return progress;
}

std::string missing_input(const Allocation& alloc) {
    for (const Task& task : alloc.tasks) {
        if (task.state == Task::State::Pending && !task.events.empty() &&
            task.events.back().kind == Event::Kind::Template) {
            return task.events.back().text;
        }
        const auto failure = std::ranges::find_if(task.events, &Event::is_template_failure);
        if (task.has_failed && failure != task.events.end()) {
            return failure->text;
        }
    }
    return "";
}

}  // namespace nl::outcome
