#pragma once
// Compares the servers' record of a dynamic host volume with what the nodes report. Pure.

#include "model/host_volume.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server {

/// Returns the volume's state for users, which is "unavailable" if its node has stopped offering
/// it.
std::string shown_volume_state(const state::Snapshot& snapshot, const model::HostVolume& volume);

/// Returns the node that has the volume although the record names another, or null. This happens
/// when the state is restored from a backup that is older than a move.
const model::Node* node_of_moved_volume(
    const state::Snapshot& snapshot, const model::HostVolume& volume
);

/// Returns what to do about a volume that the job requests and that exists but cannot be used, or
/// "" if there is none.
std::string advice_for_unusable_volume(const state::Snapshot& snapshot, const model::Job& job);

}  // namespace nl::server
