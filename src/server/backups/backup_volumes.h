#pragma once
// Volumes of all three kinds as backups see them: where one is, and who uses it. Pure; pointers and
// views are the snapshot's.

#include "base/error.h"
#include "state/snapshot.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

struct BackupVolume {
    std::string namespace_;
    /// As in model::BackupOrder.
    std::string type;
    std::string name;
    std::string node_id;
    bool is_static{false};
    /// As in model::VolumeBackup.
    std::string series;
};

/// The volumes that have this name or id; if there are none, the dynamic host volumes whose id
/// begins so. `type` and `node` (a name, or the beginning of an id) narrow the search unless they
/// are "".
std::vector<BackupVolume> find_backup_volumes(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& typed,
    std::string_view type,
    std::string_view node
);

/// Whether `text` is the node's name or the beginning of its id; "" fits every node.
bool names_node(std::string_view text, const model::Node& node);

/// Allocations of any namespace that have the volume and have not ended, without those of backups.
std::vector<state::AllocView> volume_users(
    const state::Snapshot& snapshot, const BackupVolume& volume
);

/// What the allocation's group calls the volume; "" if it does not ask for it.
std::string volume_label(const state::AllocView& alloc, const BackupVolume& volume);

}  // namespace nl::server
