#pragma once
// Derives failures from a task's events. No other code of the judges interprets an exit.

#include "outcome/observations.h"

namespace nl::outcome {

struct TaskFailure {
    /// Both point into the allocation.
    const Task* task{};
    const Event* event{};

    std::string text() const { return event->type + ": " + event->text; }
};

/// Returns the earliest failed start or error exit, apart from the exits of tasks that are killed.
std::optional<TaskFailure> first_failure(const Allocation& alloc);

struct Crash {
    WallTime time{};
    /// The start of that run; zero if the task did not start, or the event is no longer kept.
    WallTime started_at{};
};

/// Returns the failed starts and the exits that nobody requested, oldest first. An exit with code 0
/// counts if the task was expected to keep running.
std::vector<Crash> crashes_of(const Task& task);

/// Returns true if the task has exited with an error, and waits for its restart.
bool is_between_crashes(const Task& task);
bool ran_out_of_memory(const Task& task);
/// Returns true if the task exited successfully although it was expected to keep running.
bool exited_early(const Task& task);

}  // namespace nl::outcome
