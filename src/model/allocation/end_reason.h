#pragma once
// How an allocation's tasks ended, in one line, also where nothing but an exit code says so.

#include "model/allocation/task_state.h"

#include <string>

namespace nl::model {

/// The failure reason (task_event_words.h), or `exit code 3` where nothing says more; "" if no task
/// has ended.
std::string end_reason(const Map<TaskState>& tasks);

}  // namespace nl::model
