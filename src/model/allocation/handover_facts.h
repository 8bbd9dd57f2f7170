#pragma once
// Reads what a node has reported about an allocation's wait for its predecessors and their data.

#include "model/allocation/task_state.h"

namespace nl::model {

/// Returns the facts that one of the allocation's tasks carries. States that were stored below
/// feature level 10 have only task events; the facts are then recovered from those.
HandoverFacts handover_of(const Map<TaskState>& tasks);

}  // namespace nl::model
