#pragma once
// Questions about a snapshot's quotas and about the sums that state keeps for schedulers
// (state/uses.h). What is returned is valid while the snapshot lives. Quotas share the index and
// the watches of the table of namespaces: a change of one wakes who waits for the other.

#include "model/quota.h"
#include "state/snapshot.h"
#include "state/uses.h"

#include <string_view>

namespace nl::state {

/// Null for an unknown one.
const model::QuotaSpec* quota(const Snapshot& snapshot, std::string_view name);
Range<model::QuotaSpec> quotas(const Snapshot& snapshot, std::string_view prefix = {});
/// The name of the quota that the namespace is under; "" for none. Members do not share the team's
/// default quota, so it has the name of each member's namespace, which no stored quota can have.
std::string_view quota_of_namespace(const Snapshot& snapshot, std::string_view name);
/// Returns the limits for a name that quota_of_namespace() has returned, or null for "".
const model::QuotaSpec* quota_limits(const Snapshot& snapshot, std::string_view name);

/// What the live allocations of all namespaces under the quota hold.
HeldResources held_under_quota(const Snapshot& snapshot, std::string_view quota);

/// Of them, the devices that a request of this name ("gpu", "nvidia/gpu", "nvidia/gpu/t4") means,
/// in percent of one.
std::int64_t held_devices(const HeldResources& held, std::string_view name);

/// Returns the number of the namespace's batch jobs that have the status "pending".
std::int64_t pending_batch_jobs(const Snapshot& snapshot, std::string_view ns);

/// What of the node's devices is taken; null if nothing is.
const DeviceUse* device_use(const Snapshot& snapshot, const Uuid& node);
/// The kinds of requests for devices that living jobs make.
Range<DeviceDemand> device_demands(const Snapshot& snapshot);

}  // namespace nl::state
