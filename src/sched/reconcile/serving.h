#pragma once
// Tells whether a service's allocation serves now. Its health (availability.h) was judged once, so
// it stays healthy when it later hangs or begins to crash.

#include "base/time.h"
#include "state/snapshot.h"

namespace nl::sched {

enum class Serving : unsigned char {
    /// Nothing speaks against it, which is also the result for work that runs to completion.
    Presumably,
    /// A check has not passed, or a task has crashed lately.
    Doubtful,
    /// A check keeps failing, or no main task runs. Stopping it costs nothing.
    Down
};

/// Returns true if a check keeps failing, or did when the allocation stopped.
bool has_failing_check(const state::AllocView& alloc);

Serving serving_of(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall);

}  // namespace nl::sched
