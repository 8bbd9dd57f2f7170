#pragma once
// This program writes commands only for state::kFloorLevel and above. A cluster is below it until
// its leader has seen that every server supports it.

#include "base/error.h"
#include "model/oldest_release.h"
#include "state/features.h"

namespace nl::agent {

/// Errors: Unavailable, because the state is normally below the floor for less than a second.
inline Result<void> check_level_floor(const state::Snapshot& snapshot) {
    if (state::feature_level(snapshot) >= state::kFloorLevel) {
        return {};
    }
    return fail(
        ErrorCode::Unavailable,
        "the cluster accepts no changes until all servers run nomad-lite {} or later; upgrade the "
        "others that `server members` lists, or remove them with `operator raft remove-peer`",
        model::kOldestRelease
    );
}

}  // namespace nl::agent
