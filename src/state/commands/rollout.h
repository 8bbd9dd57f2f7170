#pragma once
// The command that permits allocations to apply changed templates (model/allocation/rollout.h).

#include "base/uuid.h"
#include "state/command.h"

#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

struct RolloutTurn {
    Uuid alloc_id{};
    /// Identifies the content that the allocation may apply.
    WallTime content{};

    NL_FIELDS(RolloutTurn, (1, alloc_id), (2, content))
};

/// Permits these allocations to apply their pending changes, and notifies their nodes. Skips
/// allocations that have terminated or whose pending content has changed.
struct RolloutTurns {
    static constexpr CommandType kType = CommandType::RolloutTurns;
    std::vector<RolloutTurn> turns{};

    NL_FIELDS(RolloutTurns, (1, turns))
};

Result<void> apply(Applying& a, const RolloutTurns& command);

}  // namespace nl::state::commands
