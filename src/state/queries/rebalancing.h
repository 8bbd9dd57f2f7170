#pragma once
// How the cluster rebalances: its configuration and how far a run is. Changes of either wake who
// watches the table of the scheduler's configuration.

#include "model/rebalance.h"
#include "state/snapshot.h"

namespace nl::state {

inline constexpr std::int64_t kRebalanceMovesPerHour = 30;
inline constexpr std::int64_t kRebalanceMovesAtOnce = 4;

/// Valid while the snapshot lives. Until somebody sets it, it has the defaults above and is off.
const model::Rebalancing& rebalancing(const Snapshot& snapshot);

}  // namespace nl::state
