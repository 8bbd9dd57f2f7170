#pragma once
// CSI plugins, which are no rows but what nodes report and jobs ask for, and the secrets of
// volumes.

#include "model/csi.h"
#include "state/snapshot.h"

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

namespace nl::state {

/// By id, without their allocations; only the one that is named, if one is. Looks at all nodes and
/// jobs.
Map<model::CSIPlugin> csi_plugins(const Snapshot& snapshot, std::string_view only = {});
std::optional<model::CSIPlugin> csi_plugin(const Snapshot& snapshot, std::string_view id);

struct CsiController {
    Uuid node_id;
    /// Lives as long as the snapshot.
    const model::CSIControllerInfo* can;
};
/// The healthy ones, in order of node id. Looks at all nodes.
std::vector<CsiController> csi_controllers(const Snapshot& snapshot, std::string_view plugin_id);

/// Whether the volume cannot do without one. Plugins announce a controller also where only their
/// node part is run, so this holds only if one runs, or did when the volume was stored. Looks at
/// all nodes.
bool needs_controller(const Snapshot& snapshot, const model::CSIVolume& volume);

/// The volume's encrypted secrets as a variable, so that they are sealed and opened as variables
/// are. No variable can have its path.
VariableRow secrets_row(const model::CSIVolume& volume);
std::size_t csi_volumes_of_key(const Snapshot& snapshot, std::string_view key_id);

}  // namespace nl::state
