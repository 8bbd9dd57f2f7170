#pragma once
// Finds out which containers use a job's data, including those that the cluster did not start.
// These functions block, and may be called from any thread.

#include "drivers/connection/http.h"
#include "drivers/engine/options/create.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

struct ListedMount {
    /// Docker's name of the volume; empty for a bind mount.
    std::string volume;
    std::string source;
    std::string target;
    bool is_writable{};
};

/// Where the files in a container's anonymous volume have come from.
struct VolumeOrigins {
    bool is_written{};
    bool has_image_files{};
};
/// The engine keeps the times of the files that it copies from the image, so those are older than
/// the container.
VolumeOrigins find_volume_origins(const std::string& directory, WallTime container_created);

struct ListedContainer {
    std::string id;
    std::string name;
    std::string image;
    /// Empty for a container from outside the cluster.
    std::string allocation;
    /// The Compose project, if any, and the name of its service or of the task.
    std::string project;
    std::string service;
    /// Also true while it is paused or between two restarts.
    bool is_running{};
    std::vector<ListedMount> mounts;
};

bool is_anonymous_volume(std::string_view name);
/// Returns true if `path` is `directory` or is inside it.
bool is_path_within(std::string_view path, std::string_view directory);

Result<std::vector<ListedContainer>> list_containers(
    const EngineClient& engine, Duration timeout, const EngineCancel& stop
);

/// Fails with Conflict while a container from outside the cluster writes to a volume that the job
/// created, or while one of the job's former Compose project writes to any of its mounts.
Result<void> check_no_outside_writer(
    const EngineClient& engine,
    Duration timeout,
    const EngineCancel& stop,
    const client::TaskSpec& task,
    const ContainerPlan& plan
);

std::string volume_holder_name(std::string_view volume);
/// Creates a container of `image` that never runs, and refers to the volume. Docker then neither
/// removes the volume with another container, nor prunes it. An existing holder stays.
Result<void> hold_volume(
    const EngineClient& engine,
    Duration timeout,
    const EngineCancel& stop,
    const std::string& volume,
    const std::string& image
);

}  // namespace nl::drivers
