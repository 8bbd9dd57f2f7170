#pragma once
// Makes the host volumes that jobs create behave like Docker's named volumes, and reports the named
// volumes that Docker has (model/docker_volumes.h). Blocking; any thread.

#include "drivers/engine/containers.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// Returns true if the directory in the engine's description of a volume always holds its data.
bool is_plain_local_volume(const Value& volume);

/// Adds node attributes for Docker's named volumes. Adds nothing if they cannot be listed.
void add_docker_volume_attributes(
    const EngineClient& engine, const EngineCancel& stop, StringMap& out
);

struct CreatedVolumeSetup {
    const EngineClient& engine;
    Containers& containers;
    const EnginePolicy& policy;
    const EngineCancel& stop;
    /// Adds an event to the task.
    std::function<void(const std::string&)> notify;
    /// The directory for the records of directory_volumes.h.
    std::string records;
};

/// Fills each of the task's created volumes that is empty with what the image has at the mount
/// point, including the directory's owner and mode. A volume that is one of Docker's own is mounted
/// by name instead.
Result<void> prepare_created_volumes(
    const CreatedVolumeSetup& setup, const client::TaskSpec& task, ContainerPlan& plan
);

/// Gives new volumes to the user of the created container, which must not have started yet, applies
/// the option `populate_volumes`, and holds the volumes that are Docker's.
Result<void> finish_created_volumes(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const ContainerPlan& plan,
    const std::string& container
);

}  // namespace nl::drivers
