#pragma once
// Summarizes how far a changed variable has got through the allocations of one job.

#include "outcome/observations.h"

namespace nl::outcome {

struct ValueProgress {
    bool has_live{false};
    /// An allocation has yet to get the change, or to become healthy with it.
    bool is_open{false};
    /// The allocations are still where an earlier, failed change has left them.
    bool is_stale{false};
    /// An allocation had to stop before its successor could start.
    bool has_stopped_first{false};
    std::string failure;
    std::string failed_alloc;
    /// The failure has cost an instance, which waits for its reschedule delay.
    bool is_down{false};
    /// An allocation that failed with the change, if no replacement's result says so.
    std::string crashed_alloc;
    bool awaits_result{false};
    /// An allocation is applying the change, or is being judged with it.
    bool is_moving{false};
    /// An instance failed before the change, and nothing will start it again.
    bool has_dead_instance{false};
};

/// `index` is the variable's modify index. `is_repeated` is true if an earlier command wrote it.
ValueProgress progress_of_value(const Allocations& allocs, std::int64_t index, bool is_repeated);

/// Returns what keeps a task of the allocation from rendering its templates, or "".
std::string missing_input(const Allocation& alloc);

}  // namespace nl::outcome
