#pragma once
// A simulated cluster with more batch work than capacity.

#include "sim/lives/job_life.h"

#include <cstdint>

namespace nl::sim {

/// Two namespaces keep a small cluster full with short jobs, while large jobs and gangs arrive.
/// Checks that nothing waits while it could run without delaying a reservation, that no job
/// starves, that no gang runs in part, and that a parent's limit holds.
LifeOutcome run_backlogs(std::uint64_t seed, const LifeFaults& faults);

}  // namespace nl::sim
