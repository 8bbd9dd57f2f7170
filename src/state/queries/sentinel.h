#pragma once
// Queries for admission policies. Results are valid as long as the snapshot. Policies share the
// index and watches of the namespaces table.

#include "model/sentinel_policy.h"
#include "state/snapshot.h"

#include <string_view>

namespace nl::state {

/// Returns the admission policy with this name, or null if it does not exist.
const model::SentinelPolicy* sentinel_policy(const Snapshot& snapshot, std::string_view name);
/// Returns the policies whose names have the prefix, sorted by name.
Range<model::SentinelPolicy> sentinel_policies(
    const Snapshot& snapshot, std::string_view prefix = {}
);

}  // namespace nl::state
