#pragma once
// Commands about rebalancing: its configuration, the beginning and end of runs, and what the leader
// does about them. Proposed from feature level 5 on (state/features.h).

#include "model/allocation/evaluation.h"
#include "model/rebalance.h"
#include "state/command.h"

#include <vector>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// With `check`, refused unless the configuration's modify_index is check_index.
struct RebalanceConfigSet {
    static constexpr CommandType kType = CommandType::RebalanceConfigSet;
    model::RebalanceConfiguration config{};
    bool check{};
    Index check_index{};
    NL_FIELDS(RebalanceConfigSet, (1, config), (2, check), (3, check_index))
};

/// The leader began moves or saw them end. Refused unless the progress's modify_index is
/// check_index: an operator's word came first.
struct RebalanceProgressSet {
    static constexpr CommandType kType = CommandType::RebalanceProgressSet;
    model::RebalanceProgress progress{};
    Index check_index{};
    /// Carry out what it says.
    std::vector<model::Evaluation> evals{};
    NL_FIELDS(RebalanceProgressSet, (1, progress), (2, check_index), (3, evals))
};

/// An operator begins a run, refused while another one goes on, or, without `start`, ends the one
/// that there is. Moves under way are finished.
struct RebalanceRunSet {
    static constexpr CommandType kType = CommandType::RebalanceRunSet;
    Box<model::RebalanceRun> start{};
    NL_FIELDS(RebalanceRunSet, (1, start))
};

Result<void> apply(Applying& a, const RebalanceConfigSet& command);
Result<void> apply(Applying& a, const RebalanceProgressSet& command);
Result<void> apply(Applying& a, const RebalanceRunSet& command);

}  // namespace nl::state::commands
