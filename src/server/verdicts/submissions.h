#pragma once
// Tells the failures that the user of `job submit -wait` sees from those that nobody does. Pure.

#include "state/snapshot.h"

namespace nl::server {

/// How long the command has to confirm that it has shown a failure, before that is notified.
inline constexpr Duration kFailureSeenWithin = seconds(30);

bool is_submitted_to_wait(const model::Job& job);
/// Returns true if the command has shown the failure of the job's last allocations.
bool is_failure_seen(const state::Snapshot& snapshot, const model::Job& job);

}  // namespace nl::server
