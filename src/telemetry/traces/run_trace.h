#pragma once
// Runs of workflows in their traces: the run as a step, and each of its steps below it. Recorded by
// the leader, from what the state says of them.

#include "base/uuid.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <set>
#include <string>
#include <unordered_map>
#include <vector>

namespace nl::telemetry {

/// The leader's loop.
class RunTraces {
public:
    void applied(const std::vector<state::Effects>& batch, const state::Snapshot& snapshot);
    void clear() { told_.clear(); }

private:
    void tell(const model::Run& run, const state::Snapshot& snapshot);

    /// Attempts of steps that were recorded, by run; gone with its end.
    std::unordered_map<Uuid, std::set<std::string>> told_;
};

}  // namespace nl::telemetry
