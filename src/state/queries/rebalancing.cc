#include "state/queries/rebalancing.h"

#include "state/tables.h"

namespace nl::state {

const model::Rebalancing& rebalancing(const Snapshot& snapshot) {
    static const model::Rebalancing kUnset{
        .config =
            {.moves_per_hour = kRebalanceMovesPerHour, .moves_at_once = kRebalanceMovesAtOnce},
        .progress = {}
    };
    const auto* row = snapshot.tables().rebalancing.find<Only<model::Rebalancing>>(TextKey{});
    return row == nullptr ? kUnset : *row;
}

}  // namespace nl::state
