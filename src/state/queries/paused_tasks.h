#pragma once
// Which allocations have a paused task, without unpacking the states of those that have none.

#include "state/alloc_row.h"

namespace nl::state {

/// Whether a task rests, by its schedule or because somebody paused it.
bool has_paused_task(const AllocView& alloc);

}  // namespace nl::state
