#pragma once
// Keeps the faults of nodes in a job's summary (model/runs/node_faults.h).

#include "model/allocation/alloc_status.h"
#include "state/apply/applying.h"

namespace nl::state {

/// Records or clears the fault of the allocation's node, if this report is the end of an item.
void record_node_fault(Applying& a, const AllocView& before, const model::AllocStatus& report);

}  // namespace nl::state
