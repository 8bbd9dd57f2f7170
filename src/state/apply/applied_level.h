#pragma once
// The feature level (state/features.h) for commands that are being applied: what a command does may
// depend on it, because all servers have it at the same index.

#include "state/tables.h"

#include <algorithm>
#include <cstdint>

namespace nl::state {

inline std::uint64_t feature_level(const Tables& tables) {
    const ClusterMeta* meta = tables.cluster_meta.find<Only<ClusterMeta>>(TextKey{});
    return meta == nullptr ? 1 : std::max<std::uint64_t>(meta->feature_level, 1);
}

}  // namespace nl::state
