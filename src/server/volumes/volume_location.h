#pragma once
// Compares the servers' record of a dynamic host volume with what the nodes report. Pure.

#include "model/host_volume.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server {

/// Returns null if the ID is invalid or the node is unknown.
const model::Node* node_with_id(const state::Snapshot& snapshot, const std::string& id);
bool offers_volume(const model::Node& node, const model::HostVolume& volume);

/// Returns true if the node's copy was left behind when the volume went on without that node.
bool is_superseded(const model::HostVolume& volume, const std::string& node_id);
void mark_superseded(model::HostVolume& volume, const std::string& node_id);
/// Returns true if the record names another node, and this one has a copy that may be current.
bool has_rival_copy(const model::Node& node, const model::HostVolume& volume);

/// Returns the volume's state for users, which is "unavailable" if its node has stopped offering
/// it.
std::string shown_volume_state(const state::Snapshot& snapshot, const model::HostVolume& volume);

/// Returns the node that has the volume although the record names another, or null. This happens
/// when the state is restored from a backup that is older than a move or a restore.
const model::Node* node_of_moved_volume(
    const state::Snapshot& snapshot, const model::HostVolume& volume
);

/// Returns the dynamic volume of this name that the node offers although the servers have no record
/// of it there, or null. It was deleted or restored elsewhere while the node was unreachable, or
/// the servers are new.
const model::ClientHostVolumeConfig* unrecorded_volume(
    const state::Snapshot& snapshot, const std::string& node_id, const std::string& name
);
std::string unrecorded_volume_warning(
    const std::string& node_name, const std::string& name, const std::string& path
);

/// Checks the volume's state and plugin. Errors: InvalidArgument.
Result<void> check_movable_kind(const model::HostVolume& volume);

/// Returns the command that restores a lost volume on the node.
std::string restore_command(const model::HostVolume& volume, const std::string& node);

/// Returns what to do about a job that cannot be placed on its host volumes. Returns "" only if it
/// requests none, or one that an operator must create. The text contains names that users chose.
std::string advice_for_unusable_volume(const state::Snapshot& snapshot, const model::Job& job);

/// Returns the ways out for a group that waits for the node of a claimed volume, or "".
std::string advice_for_claim(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view group
);

/// Returns what to do about a group that lacks room on the only node that has its volume, where
/// adding a node is not enough. Returns "" if no volume ties it to a node.
std::string advice_for_full_volume_node(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view group
);

}  // namespace nl::server
