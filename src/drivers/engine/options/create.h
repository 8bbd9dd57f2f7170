#pragma once
// A task of the docker or podman driver as the container the engine is asked for: the job's
// configuration (task_config.h), what the node allows (policy.h), and what the allocation has. No
// engine is asked; files are looked at only to resolve where a mount really leads.

#include "base/error.h"
#include "base/value.h"
#include "client/driver.h"
#include "drivers/engine/options/policy.h"
#include "drivers/engine/options/task_config.h"
#include "drivers/engine/options/registry_login.h"
#include "drivers/oci/held_paths.h"
#include "model/deploy_marks.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// One task, ready for the engine.
struct ContainerPlan {
    std::string name;
    std::string image;
    /// A tar file on the node to load the image from, or "".
    std::string load;
    bool force_pull{};
    Duration pull_timeout{minutes(5)};
    /// The task's own; empty: the node's are looked through.
    RegistryLogin login;
    bool auth_soft_fail{};
    /// Podman only: whether the registry's certificate counts, where the job says so (else podman's
    /// own configuration does), and an image for another machine.
    std::optional<bool> tls_verify;
    std::string arch;
    std::string os;
    std::string variant;
    bool tty{};
    /// The engine's logs can be read back and are: they go into the task's log files.
    bool collect_logs{};
    /// POST /containers/create
    Value create;
    /// What the job wrote, as it was read.
    ContainerConfig config;
    /// Tasks of the allocation whose containers it shares a namespace with.
    std::vector<std::string> partners;
    /// Until the container was started.
    HeldPaths held;
};

/// The engine's name for the container of an allocation's task.
std::string container_name(std::string_view task, const Uuid& alloc);

/// Returns the parent's ID for a dispatched or periodic job, and otherwise `job_id`.
std::string launching_job_id(const std::string& job_id);

/// Labels that tell whose container it is.
inline constexpr const char* kAllocLabel = "com.hashicorp.nomad.alloc_id";
inline constexpr const char* kInstanceLabel = "nomad-lite.instance";
inline constexpr const char* kNodeLabel = "nomad-lite.node_id";
/// Set by `deploy`: the ID of the image that the task's tag named, if no registry has a digest.
using model::kImageIdLabel;
/// The agent's own folder for the engine: it is the same though the node gets another id.
inline constexpr const char* kDirectoryLabel = "nomad-lite.directory";

/// `files` is where resolv.conf and hosts of the task may be written (their paths go into mounts).
/// Errors: InvalidArgument (the configuration), PermissionDenied (the node does not allow it).
Result<ContainerPlan> plan_container(
    const EnginePolicy& policy, const client::TaskSpec& task, const std::string& files
);

/// "name:tag" -> name and tag ("latest" if it has none); a digest stays with the name, and a tag
/// beside it says nothing more.
struct ImageName {
    std::string repository;
    std::string tag;
    bool digest{};
};
ImageName parse_image(const std::string& image);

}  // namespace nl::drivers
