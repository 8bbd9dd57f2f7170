#pragma once
// Pauses, stops or retries the children of a parameterized or periodic job, many in one entry.

#include "state/command.h"
#include "state/commands/alloc.h"
#include "state/commands/job.h"
#include "state/commands/run.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::state::commands {

/// Rejected if `pause` is set and the parent does not exist. A run that can no longer be retried is
/// skipped.
struct ChildrenControl {
    static constexpr CommandType kType = CommandType::ChildrenControl;
    std::string namespace_{};
    std::string parent_id{};
    std::optional<bool> pause{};
    std::vector<JobDeregister> stops{};
    /// The failed allocations to reschedule, and the evaluations of all retried children.
    AllocDesiredTransition retries{};
    /// The failed runs of workflows to reopen.
    std::vector<RunControl> reruns{};

    NL_FIELDS(
        ChildrenControl,
        (1, namespace_),
        (2, parent_id),
        (3, pause),
        (4, stops),
        (5, retries),
        (6, reruns)
    )
};

Result<void> apply(Applying& a, const ChildrenControl& command);

}  // namespace nl::state::commands
