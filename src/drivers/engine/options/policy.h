#pragma once
// What the owner of a node lets jobs ask of docker or podman, and how the engine is kept clean: the
// configuration of the plugin, with the defaults laid under it. Read once when the agent starts;
// every driver owns its copy. Source: the docker driver's "Plugin Options" and the options of
// nomad-driver-podman.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "io/http/tls.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

enum class Engine : unsigned char { Docker, Podman };

/// Values of pid_mode and its like that jobs may use ("host", "container:*"): a '*' stands for
/// anything.
struct AllowedModes {
    std::vector<std::string> pid;
    std::vector<std::string> ipc;
    std::vector<std::string> userns;
    std::vector<std::string> uts;
};

struct PolicyDefaults {
    /// `hardening = "strict"`.
    bool strict{};
    /// The block has the name of podman's own plugin for Nomad, which errors then use.
    bool of_podman_plugin{};
};

/// What the node's owner lets jobs ask for (plugin "docker" { config { ... } }).
struct EnginePolicy {
    Engine engine{};
    bool strict{};
    std::string endpoint;
    io::http::TlsOptions tls;
    /// Podman only: the name that tasks may give as `socket`, and further services with theirs.
    std::string socket_name{"default"};
    std::vector<std::pair<std::string, std::string>> other_sockets;
    /// Of one call that does not wait for a container.
    Duration call_timeout{seconds(60)};
    /// Of those that the agent's end waits for: removals, and looks that come again.
    Duration short_call_timeout{seconds(60)};

    bool allow_privileged{};
    bool allow_host_network{true};
    AllowedModes allowed_modes;
    std::vector<std::string> allow_caps;
    std::vector<std::string> allow_runtimes{"runc", "nvidia"};
    /// Device paths of the node that jobs may name; the common ones, if the owner names none.
    std::optional<std::vector<std::string>> allow_devices;
    /// Values of security_opt that jobs may use although they can weaken the confinement.
    std::vector<std::string> allow_security_opts;
    bool volumes_enabled{};
    std::string selinux_label;
    /// Detected rather than configured.
    bool selinux_enabled{};

    /// For tasks that were given NVIDIA's cards.
    std::string nvidia_runtime{"nvidia"};
    std::vector<std::string> extra_labels;
    std::vector<std::string> extra_hosts;
    /// For tasks that name none.
    std::vector<std::string> dns_servers;
    /// Leave containers on all cores, whatever others reserved.
    bool disable_cpuset_management{};
    /// 0: no limit.
    std::int64_t pids_limit{};
    std::int64_t oom_score_adj{};
    bool disable_log_collection{};
    std::string logging_type;
    StringMap logging_config;
    /// For containers without a network mode on an engine that does not run as root.
    std::string rootless_network_mode;

    std::string infra_image;
    Duration infra_image_pull_timeout{minutes(5)};
    Duration image_pull_timeout{minutes(5)};
    Duration pull_activity_timeout{minutes(2)};
    /// How often a container is made anew whose name another still has.
    std::int64_t container_exists_attempts{5};
    /// Start containers again that stopped while the agent was away.
    bool recover_stopped{};
    /// A file in the form of ~/.docker/config.json.
    std::string auth_file;
    /// docker-credential-<this>
    std::string auth_helper;

    bool gc_image{true};
    Duration gc_image_delay{minutes(3)};
    bool gc_container{true};
    bool gc_dangling{true};
    bool gc_dangling_dry_run{};
    Duration gc_dangling_period{minutes(5)};
    Duration gc_dangling_grace{minutes(5)};

    /// Not configured: facts that a container's limits and form depend on.
    std::int64_t total_compute{};
    /// Of the Engine API that is spoken, 1.<this>; 0 if unknown.
    int api_minor{};
    bool rootless{};
    /// Of tasks that reserved none, "0,2"; "" for any.
    std::string shared_cores;
};

/// The policy of each service that the block names, the default's first.
std::vector<EnginePolicy> policy_of_each_socket(const EnginePolicy& policy);

/// Errors: InvalidArgument, naming the option.
Result<EnginePolicy> read_policy(
    Engine engine, const ValueMap& block, const PolicyDefaults& defaults = {}
);

}  // namespace nl::drivers
