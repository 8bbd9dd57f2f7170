#pragma once
// Two switches that last through a job's versions, and end when the job is purged: a suspended
// schedule, and maintenance mode.

#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::state {

/// PeriodicLaunch::suspended_until of a schedule that must be resumed by hand.
inline constexpr WallTime kSuspendedIndefinitely{INT64_MAX};

/// Returns when the job's latest suspension ends or has ended, or zero if it has had none.
WallTime suspended_until(const Snapshot& snapshot, const model::Job& job);

/// A job is in maintenance mode while the variable at this path exists. It holds the page.
inline constexpr const char* kMaintenanceNamespace = "default";
inline constexpr std::string_view kMaintenancePrefix = "nomad/private/maintenance/";
std::string maintenance_path(std::string_view ns, std::string_view job);

bool is_in_maintenance(const Snapshot& snapshot, const model::Job& job);
std::vector<std::shared_ptr<const model::Job>> jobs_in_maintenance(const Snapshot& snapshot);

}  // namespace nl::state
