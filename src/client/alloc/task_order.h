#pragma once
// The order of a group's tasks beyond their life-cycle (`after` of a task): which may begin, which
// never will, and which go on after another has failed. Pure.

#include "model/job/job.h"

#include <set>
#include <span>
#include <string>

namespace nl::client {

/// What has become of a task.
struct TaskSeen {
    const model::Task* task;
    bool started{};
    /// It serves, and its checks pass.
    bool healthy{};
    bool dead{};
    bool failed{};
};

enum class TaskTurn : unsigned char {
    Wait,
    Now,
    /// What it waits for can't happen any more.
    Never,
};

/// `runs_to_end`: what the group's main tasks do.
TaskTurn turn_of(const model::Task& task, std::span<const TaskSeen> all, bool runs_to_end);

/// Main tasks that come after the failure of one, directly or through others: they are not ended
/// with its siblings.
std::set<std::string> after_failure(std::span<const TaskSeen> all);

}  // namespace nl::client
