#pragma once
// Decides how submitted jobs affect notifications. Their user sees a failure with `-wait`. Pure.

#include "state/snapshot.h"

namespace nl::server {

/// How long the command has to confirm that it has shown a failure, before that is notified.
inline constexpr Duration kFailureSeenWithin = seconds(30);

bool is_submitted_to_wait(const model::Job& job);
/// Returns true if the command has shown the failure of the job's last allocations.
bool is_failure_seen(const state::Snapshot& snapshot, const model::Job& job);

/// Returns true if only jobs of `job submit -here` keep the lost node from being marked down. No
/// operator has asked for that, so the notifications treat it as down.
bool is_awaited_only_by_items(const state::Snapshot& snapshot, const model::Node& node);

}  // namespace nl::server
