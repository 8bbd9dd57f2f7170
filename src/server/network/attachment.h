#pragma once
// An allocation gets its private address when it starts. One that started before the network was
// enabled, and that an `allow` entry then names as a caller, is attached by replacing it.

#include "base/rng.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "state/snapshot.h"

#include <vector>

namespace nl::server {

/// Returns true if the allocation runs without the private address that its group should have.
bool is_detached(const state::AllocView& alloc);

/// Returns the rolling restarts (updates/restarts.h) to start. Each job gets one for a dependency,
/// and only while its nodes are on the network, so that the replacements can be placed.
std::vector<model::Evaluation> restarts_for_attachment(
    const state::Snapshot& snapshot, WallTime wall, Rng& rng
);

}  // namespace nl::server
