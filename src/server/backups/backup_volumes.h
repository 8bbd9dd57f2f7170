#pragma once
// Finds the location and users of static, dynamic and CSI volumes for backups. Pure. Returned
// pointers and views are valid as long as the snapshot.

#include "base/error.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

struct BackupVolume {
    std::string namespace_;
    /// The type of the volume, as in model::BackupOrder.
    std::string type;
    std::string name;
    std::string node_id;
    bool is_static{false};
    /// The series that the volume's backups belong to, as in model::VolumeBackup.
    std::string series;
};

/// Returns the volumes with this name or ID or, if there are none, the dynamic host volumes with
/// this ID prefix. If not empty, `type` and `node` (a name or ID prefix) filter the result.
std::vector<BackupVolume> find_backup_volumes(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& typed,
    std::string_view type,
    std::string_view node
);

/// Returns true if `text` is the node's name or a prefix of its ID. "" matches every node.
bool names_node(std::string_view text, const model::Node& node);

/// Returns the unfinished allocations of all namespaces that use the volume, except backups.
std::vector<state::AllocView> volume_users(
    const state::Snapshot& snapshot, const BackupVolume& volume
);

/// Returns the volume's label in the allocation's group, or "" if the group does not request it.
std::string volume_label(const state::AllocView& alloc, const BackupVolume& volume);

struct VolumeTask {
    state::AllocView alloc;
    std::string task;
    WallTime started_at;
    /// True for a main task that can write to the volume.
    bool writes{};
};
/// Returns the running tasks of the volume's namespace that mount it, or those called `named` if
/// that is not empty. Those that write come first.
std::vector<VolumeTask> volume_tasks(
    const state::Snapshot& snapshot, const BackupVolume& volume, const std::string& named
);

}  // namespace nl::server
