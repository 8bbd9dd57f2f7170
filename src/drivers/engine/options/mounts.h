#pragma once
// What a container of docker or podman sees of the node's files: the allocation's directories, the
// volumes of the job, and the mounts its configuration asks for, as far as the node allows them. A
// path is followed to where it really leads before it is judged, and held there until the container
// was started. The engine is not asked.

#include "base/error.h"
#include "base/value.h"
#include "client/driver.h"
#include "drivers/engine/options/policy.h"
#include "drivers/engine/options/task_config.h"
#include "drivers/oci/held_paths.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// What the node allows a job to mount.
struct MountRights {
    /// Paths outside of the allocation.
    bool volumes{};
    /// Even a container engine's socket, which gives every right on the node.
    bool privileged{};
    bool strict{};
    /// The engine's own address, "unix:///path" or a path; those that engines usually have are
    /// known.
    std::string engine_socket;
};

struct MountSource {
    /// What the engine is told.
    std::string path;
    /// Sockets of engines below it, relative: to be covered in the container.
    std::vector<std::string> covered;
};

/// Where a job's path really leads, once every link is followed, and held there if it is the
/// allocation's. What is not absolute begins in the task's directory. A folder that holds an
/// engine's socket is given read-only and with the socket covered, or not at all. Errors:
/// InvalidArgument, NotFound, PermissionDenied.
Result<MountSource> resolve_mount_source(
    const client::TaskSpec& task,
    const std::string& source,
    bool read_only,
    const MountRights& rights,
    HeldPaths& held
);

/// The engine's "Mounts"; what it takes as text only ("source:target:options") goes to `binds`.
/// `files` is where resolv.conf and hosts of the task may be written. Errors: as
/// resolve_mount_source, and what cannot be written.
Result<Value::List> container_mounts(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& config,
    const std::string& files,
    Value::List& binds,
    HeldPaths& held
);

}  // namespace nl::drivers
