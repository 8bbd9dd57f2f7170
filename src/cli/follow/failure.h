#pragma once
// What first went wrong with a task, in the node's own words: the sentence that a person looks for
// when a job does not come up.

#include "cli/context.h"

#include <optional>
#include <string>

namespace nl::cli {

struct TaskFailure {
    std::string allocation;
    std::string task;
    /// "Driver Failure: cannot run …".
    std::string text;
    WallTime time;
};

/// A task's event in words: the node's own, else what its fields say.
std::string event_text(Doc event);

/// The earliest event that failed a task of the allocation; nothing while all is well.
std::optional<TaskFailure> first_failure(Doc allocation);
/// The earliest of several allocations.
std::optional<TaskFailure> first_failure(const Value::List& allocations);

/// The failure and the commands that tell more, on standard error.
void tell_failure(const Context& context, const TaskFailure& failure);

}  // namespace nl::cli
