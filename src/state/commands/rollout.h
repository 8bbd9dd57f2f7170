#pragma once
// The turns of allocations whose files have changed (model/allocation/rollout.h). Proposed only
// where cluster_tends_itself() (state/features.h): nodes report such files only then.

#include "base/uuid.h"
#include "state/command.h"

#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

struct RolloutTurn {
    Uuid alloc_id{};
    /// The content that it may take.
    WallTime content{};

    NL_FIELDS(RolloutTurn, (1, alloc_id), (2, content))
};

/// These allocations may take what waits for their turn; their nodes are told. Those that have
/// ended, or have something else waiting by now, are passed over.
struct RolloutTurns {
    static constexpr CommandType kType = CommandType::RolloutTurns;
    std::vector<RolloutTurn> turns{};

    NL_FIELDS(RolloutTurns, (1, turns))
};

Result<void> apply(Applying& a, const RolloutTurns& command);

}  // namespace nl::state::commands
