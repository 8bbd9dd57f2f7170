#pragma once
// Docker's own named volumes, which compose projects used before their volumes became host volumes.
// Nodes report which ones they have, so that a job stays with its data and a new host volume can
// take the data over.

#include "model/job/job.h"
#include "model/node.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// Node attribute: the names of Docker's local named volumes, separated by commas. A node that has
/// it also fills created volumes from images.
inline constexpr std::string_view kDockerVolumesAttribute = "unique.driver.docker.volumes";
/// Node attribute: the directory that holds them, as NAME/_data.
inline constexpr std::string_view kDockerVolumesDirAttribute = "unique.driver.docker.volumes_dir";

/// The constraint that the compose importer writes for a project that mounts Docker's volumes.
inline constexpr std::string_view kImportedProjectConstraint =
    "${attr.driver.docker.volumes.enabled}";

/// The directory of the node's Docker volume of this name; empty if it reports none.
std::string docker_volume_path(const Node& node, std::string_view name);

/// The named volumes of Docker's local driver that the group's tasks mount.
std::vector<std::string> docker_volume_names(const TaskGroup& group);

}  // namespace nl::model
