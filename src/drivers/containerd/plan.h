#pragma once
// A task of the containerd driver as what containerd is asked for: the job's configuration
// (jobspec/driver_configs.h), what the node
// allows, and what the allocation has. containerd is not asked here.

#include "base/error.h"
#include "base/value.h"
#include "client/driver.h"
#include "drivers/engine/options/create.h"
#include "drivers/oci/oci_spec.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// What the node's owner lets jobs ask for (plugin "containerd-driver" { config { ... } }).
struct ContainerdPolicy {
    bool enabled{true};
    /// A path.
    std::string socket{"/run/containerd/containerd.sock"};
    /// containerd's namespace for all of the node's containers and images.
    std::string name_space{"nomad"};
    std::string runtime{"io.containerd.runc.v2"};
    std::string snapshotter{"overlayfs"};
    bool strict{};
    bool allow_privileged{};
    bool allow_host_network{true};
    std::vector<std::string> allow_caps;
    /// The common ones, if the owner names none.
    std::optional<std::vector<std::string>> allow_devices;
    bool volumes_enabled{};
    std::int64_t pids_limit{8192};
    /// For images whose task brings no login of its own.
    RegistryLogin login;
    /// Hosts (with port) that are spoken to without TLS; those on loopback always are.
    std::vector<std::string> insecure_registries;
    bool gc_image{true};
    Duration gc_image_delay{minutes(3)};
    Duration gc_dangling_period{minutes(5)};
    Duration gc_dangling_grace{minutes(5)};
};
/// `strict` is `hardening = "strict"`. Errors: InvalidArgument, naming the option.
Result<ContainerdPolicy> read_containerd_policy(const ValueMap& block, bool strict = false);

/// What an image says of how it is run.
struct ImageConfig {
    std::vector<std::string> entrypoint;
    std::vector<std::string> command;
    /// "NAME=value"
    std::vector<std::string> env;
    std::string user;
    std::string work_dir;
};

struct ContainerdPlan {
    std::string image;
    RegistryLogin login;
    Duration pull_timeout{minutes(5)};
    /// Complete but for what the image says.
    OciInput spec;
    /// The task says what the entry point is, though it be none.
    bool has_entrypoint{};
    /// Instead of the image's entry point and command.
    std::vector<std::string> process;
    /// Behind the image's entry point.
    std::vector<std::string> args;
    /// "" for the image's.
    std::string user;
    std::string work_dir;
    StringMap env;
    /// Until the container was started.
    HeldPaths held;
};

/// `folder` is where files of the task are written (names of hosts, resolvers).
/// Errors: InvalidArgument (the configuration), PermissionDenied (the node does not allow it),
/// NotFound (a device).
Result<ContainerdPlan> plan_containerd(
    const ContainerdPolicy& policy, const client::TaskSpec& task, const std::string& folder
);

/// The configuration of the container, once its image is known; takes it out of the plan. Errors:
/// InvalidArgument (nothing to run).
Result<OciInput> finish_plan(ContainerdPlan& plan, const ImageConfig& image, const TaskUser& user);

}  // namespace nl::drivers
