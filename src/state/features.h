#pragma once
// Feature levels let servers of two releases share a log. Each server advertises the highest level
// that it supports. The leader raises ClusterMeta::feature_level a day after all members support a
// level, or when an operator asks, and only then proposes its commands and fields. Until then, the
// upgrade can be undone. The level never decreases: a server that does not support it stops instead
// of applying part of a command.
//
// A new command, a new command field or a change in the meaning of a command requires a new level.
// List each level above the floor here, and give it a predicate. The rules by which entries of
// earlier levels are applied are in state/apply/applied_level.h.

#include "state/snapshot.h"

#include <algorithm>
#include <cstdint>

namespace nl::state {

/// The highest level that this binary supports.
inline constexpr std::uint64_t kFeatureLevel = 15;
/// The level of model::kOldestRelease. A leader raises the cluster to it before it proposes
/// anything else (agent/consensus/level_floor.h), so no proposal has to check for a lower one.
inline constexpr std::uint64_t kFloorLevel = 14;
/// Ends every error about a feature that needs a higher level than the cluster's.
inline constexpr const char* kRaiseLevelAdvice =
    "upgrade all servers, then run `nomad-lite cluster upgrade -finalize`";

/// Returns the level that all servers of the cluster support.
inline std::uint64_t feature_level(const Snapshot& snapshot) {
    return std::max<std::uint64_t>(snapshot.cluster_meta().feature_level, 1);
}

/// Level 15: writes of quotas and admission policies may name the index that they expect.
inline bool has_checked_quota_writes(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 15;
}

/// Level 15: the evaluation of a job restart has its record.
inline bool has_restart_records(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 15;
}

/// Level 15: a node may have a planned drain.
inline bool has_planned_drains(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 15;
}

/// Level 15: a job may have stored inputs, and an allocation a sequence of items.
inline bool has_large_arrays(const Snapshot& snapshot) {
    return feature_level(snapshot) >= 15;
}

}  // namespace nl::state
