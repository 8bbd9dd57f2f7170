#include "outcome/task_failures.h"

#include <algorithm>
#include <utility>

namespace nl::outcome {
namespace {

bool is_error_exit(const Event& event) {
    return event.kind == Event::Kind::Terminated && (event.exit_code != 0 || event.signal != 0);
}

}  // namespace

std::optional<TaskFailure> first_failure(const Allocation& alloc) {
    std::optional<TaskFailure> first;
    for (const Task& task : alloc.tasks) {
        bool is_killed = false;
        for (const Event& event : task.events) {
            if (event.fails_task || (is_error_exit(event) && !is_killed)) {
                if (!first || event.time < first->event->time) {
                    first = TaskFailure{&task, &event};
                }
                break;
            }
            is_killed = is_killed || event.kind == Event::Kind::Killing;
        }
    }
    return first;
}

std::vector<Crash> crashes_of(const Task& task) {
    std::vector<Crash> out;
    WallTime started_at;
    bool is_requested = false;
    for (std::size_t i = 0; i < task.events.size(); ++i) {
        const Event& event = task.events[i];
        const bool is_retried = event.kind == Event::Kind::Terminated &&
                                i + 1 < task.events.size() &&
                                task.events[i + 1].kind == Event::Kind::Restarting;
        if (event.kind == Event::Kind::Started) {
            started_at = event.time;
            is_requested = false;
        } else if (event.kind == Event::Kind::RestartSignaled ||
                   event.kind == Event::Kind::Killing) {
            started_at = {};
            is_requested = true;
        } else if (event.fails_task || ((is_error_exit(event) || is_retried) && !is_requested)) {
            out.push_back({event.time, std::exchange(started_at, {})});
        }
    }
    return out;
}

bool is_between_crashes(const Task& task) {
    const auto last = std::ranges::find(
        task.events.rbegin(), task.events.rend(), Event::Kind::Terminated, &Event::kind
    );
    return task.state == Task::State::Pending && last != task.events.rend() && last->exit_code != 0;
}

bool ran_out_of_memory(const Task& task) {
    return std::ranges::any_of(task.events, &Event::is_out_of_memory);
}

bool exited_early(const Task& task) {
    const std::vector<Event>& events = task.events;
    for (std::size_t i = 2; i < events.size(); ++i) {
        const bool is_clean_exit =
            events[i - 1].kind == Event::Kind::Terminated && !is_error_exit(events[i - 1]);
        if (events[i - 2].kind == Event::Kind::Started && is_clean_exit &&
            events[i].kind == Event::Kind::Restarting) {
            return true;
        }
    }
    return false;
}

}  // namespace nl::outcome
