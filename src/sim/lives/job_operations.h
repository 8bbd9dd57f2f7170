#pragma once
// Scenario: the moves, restores and removals that the leader executes (server/operations).

#include "sim/lives/job_life.h"

#include <cstddef>
#include <cstdint>

namespace nl::sim {

enum class SimulatedOperation : unsigned char { Move, Restore, RemoveMoving, RemoveRestoring };

enum class Interruption : unsigned char {
    None,
    /// The client of the released routes stops repeating its request while the job is stopped.
    ClientDies,
    Cancel,
    /// The step is lost with the leader, or it takes effect without the leader knowing.
    LeaderDiesBeforeStep,
    LeaderDiesAfterStep,
    /// The node returns soon, or only after the operation's time limits.
    SourceRestarts,
    SourceStaysAway,
    TargetRestarts,
    TargetStaysAway,
};

struct OperationTrial {
    SimulatedOperation operation{};
    Interruption interruption{};
    /// The number of the step at which the interruption happens, from 0.
    std::size_t step{};
    /// A planted bug: the source deletes its copy when it should only stop offering it.
    bool discards_early{};
};

/// Whole nodes under a database that writes to two volumes, while one operation takes them to
/// another node. The simulated disks always hold a copy with every confirmed write, no task writes
/// to any other, and a lost node's copy is never deleted. The operation ends without any command,
/// and then the database runs where the records say, unless its only node was removed. In the
/// outcome, `steps` counts the operation's steps, and `successful` or `reverted` is 1.
LifeOutcome run_operation_trial(std::uint64_t seed, OperationTrial trial, const LifeFaults& faults);

/// The same with a random trial, and further faults at random steps.
LifeOutcome run_operations(std::uint64_t seed, const LifeFaults& faults);

}  // namespace nl::sim
