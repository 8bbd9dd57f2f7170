#pragma once
// Checks whether a dynamic host volume can move to another node. The leader executes the move
// (server/operations/move_operation.cc).

#include "api/volumes/volume_users.h"

#include <string>
#include <vector>

namespace nl::api {

/// Calls `next` if the volumes can move to `target` and, unless `force` is set, their jobs can run
/// there. Otherwise responds with status 400.
Outcome check_volume_moves(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    bool force,
    const Context& context,
    NextVolumeStep next
);

/// Returns a warning for each volume whose scheduled backups would fail on `target`.
std::vector<std::string> backup_warnings_for_move(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    const Context& context
);

/// Corrects the record of a volume that server::node_of_moved_volume() has found on `node`.
Outcome record_volume_node(
    model::HostVolume volume, const model::Node& node, const Context& context
);

}  // namespace nl::api
