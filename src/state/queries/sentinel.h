#pragma once
// A snapshot's admission policies. What is returned is valid while the snapshot lives. They share
// the index and the watches of the table of namespaces.

#include "model/sentinel_policy.h"
#include "state/features.h"
#include "state/snapshot.h"

#include <string_view>

namespace nl::state {

/// All servers know them.
inline bool has_sentinel_policies(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 3;
}

/// Null for an unknown one.
const model::SentinelPolicy* sentinel_policy(const Snapshot& snapshot, std::string_view name);
/// In order of their names.
Range<model::SentinelPolicy> sentinel_policies(
    const Snapshot& snapshot, std::string_view prefix = {}
);

}  // namespace nl::state
