#pragma once
// The leader's side of a restore: writes a state into the log (restore_entries.h). Blocks.

#include "agent/consensus/consensus.h"

#include <atomic>

namespace nl::agent {

/// Replaces the cluster's state with `restored`, and returns the index from which it counts. It
/// returns when a majority has the entries on disk and this server has applied them. `restored` is
/// freed before that, so that the server holds only one copy. An error says whether the state may
/// have been replaced. `is_stopping` ends the wait.
Result<Index> propose_restore(
    Consensus& consensus, state::Store restored, const std::atomic<bool>& is_stopping
);

}  // namespace nl::agent
