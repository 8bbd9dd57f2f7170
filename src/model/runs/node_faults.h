#pragma once
// An item of `job submit -here` that cannot start because of its node's mounts or accounts returns
// to the queue, and its job avoids that node for a while (docs/adr/0285-sharing-a-machine.md).

#include "model/allocation/task_state.h"
#include "model/job/job_records.h"

#include <string>
#include <string_view>

namespace nl::model {

/// The key of the reason in the details of a task's event.
inline constexpr const char* kNodeFaultDetail = "node_fault";
/// The client description of the item's allocation, whose status is "lost". It is stored.
inline constexpr std::string_view kRequeuedDescription =
    "the command could not start on this node, and is back in the queue";
/// Items fail once all of their nodes have been faulty for this long.
inline constexpr Duration kNodeFaultPatience = minutes(10);

/// Returns the reason if a fault of the node kept the tasks from starting, or "".
std::string node_fault_of(const Map<TaskState>& tasks);

/// Records another failed start, and sets the time of the next attempt.
void extend_fault(NodeFault& fault, WallTime now);

bool has_outlasted_patience(const NodeFault& fault, WallTime now);

}  // namespace nl::model
