#include "outcome/value_history.h"

#include "outcome/task_failures.h"

#include <algorithm>

namespace nl::outcome {
namespace {

/// How far a node's clock may be behind the servers'.
constexpr Duration kClockSkewMax = seconds(2);
/// The longest pause between two attempts under the default restart policy.
constexpr Duration kRestartPauseMax = minutes(30);

bool is_after_write(const ValueChange& change, WallTime time) {
    return time + kClockSkewMax >= change.written_at;
}

bool has_crashed_late(const ValueChange& change, const Allocation& alloc, const Task& task) {
    const HealthRule& rule = change.groups.at(alloc.group);
    const std::vector<Crash> crashes = crashes_of(task);
    const auto first = std::ranges::find_if(crashes, [&](const Crash& one) {
        return is_after_write(change, one.time);
    });
    if (first == crashes.end()) {
        return false;
    }
    // With checks, a task may run for long without ever having been healthy.
    const Duration proof =
        rule.has_checks ? rule.deadline : std::max(rule.min_healthy_time, seconds(2));
    const bool ran_long =
        is_after_write(change, first->started_at) && first->time - first->started_at > proof;
    // The events of earlier crashes may be gone, so the count of restarts bounds their time.
    const Duration had_value_for = first->time - std::max(change.written_at, alloc.created_at);
    const bool began_late =
        (had_value_for - rule.deadline).ns / kRestartPauseMax.ns > task.restarts;
    return ran_long || began_late;
}

/// Returns true if the task's first crash ended a run that began soon after the write.
bool has_crashed_soon(const ValueChange& change, const HealthRule& rule, const Task& task) {
    const std::vector<Crash> crashes = crashes_of(task);
    if (crashes.empty()) {
        return false;
    }
    const WallTime began =
        crashes.front().started_at.is_zero() ? crashes.front().time : crashes.front().started_at;
    return began >= change.written_at && began - change.written_at < rule.deadline;
}

/// Returns true if the task first started after the write.
bool was_released_by_write(const ValueChange& change, const Task& task) {
    const auto start = std::ranges::find(task.events, Event::Kind::Started, &Event::kind);
    const auto count_before = [&](Event::Kind kind) {
        return std::ranges::count(task.events.begin(), start, kind, &Event::kind);
    };
    if (start == task.events.end() || count_before(Event::Kind::Terminated) > 0) {
        return false;
    }
    // A node reports a waiting template only after some seconds, and a script is faster than that.
    return count_before(Event::Kind::Template) > 0 ? is_after_write(change, start->time)
                                                   : start->time >= change.written_at;
}

}  // namespace

bool waits_for_reschedule(const Allocation& alloc, std::int64_t index) {
    return alloc.status == Allocation::Status::Failed && alloc.is_wanted && !alloc.has_successor &&
           alloc.awaits_reschedule && !alloc.is_canary && alloc.create_index < index;
}

bool starts_with_value(const ValueChange& change, const Allocation& alloc) {
    const bool is_unjudged = alloc.is_healthy != true && alloc.rollout.is_healthy != true;
    return alloc.is_wanted && is_unjudged && alloc.create_index < change.index &&
           !alloc.rollout.has_taken &&
           std::ranges::any_of(
               alloc.tasks, [&](const Task& task) { return was_released_by_write(change, task); }
           );
}

bool has_worked_with_value(
    const ValueChange& change, const Allocations& allocs, const Allocation& alloc
) {
    const auto is_healthy_later_version = [&](const Allocation& other) {
        return other.group == alloc.group && other.version > alloc.version &&
               other.create_index > change.index && other.is_healthy == true;
    };
    const auto has_worked = [&](const Task& task) {
        return has_crashed_late(change, alloc, task) ||
               (alloc.is_healthy == true && !alloc.rollout.has_taken &&
                was_released_by_write(change, task));
    };
    return std::ranges::any_of(allocs, is_healthy_later_version) ||
           std::ranges::any_of(alloc.tasks, has_worked);
}

bool may_have_begun_with_value(
    const ValueChange& change, const Allocations& allocs, const std::string& group
) {
    bool has_any = false;
    bool has_witness = false;
    for (const Allocation& alloc : allocs) {
        if (alloc.group != group) {
            continue;
        }
        const bool is_older = alloc.create_index < change.index;
        const bool has_worked = has_worked_with_value(change, allocs, alloc);
        const auto crashed_soon = [&](const Task& task) {
            return has_crashed_soon(change, change.groups.at(group), task);
        };
        if (is_older && !has_worked && !change.has_later_version &&
            std::ranges::any_of(alloc.tasks, crashed_soon)) {
            return true;
        }
        has_any = true;
        has_witness = has_witness || is_older || has_worked || alloc.is_healthy == true;
    }
    return has_any && !has_witness && !change.has_later_version;
}

}  // namespace nl::outcome
