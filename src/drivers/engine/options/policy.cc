#include "drivers/engine/options/policy.h"

#include "drivers/config.h"
#include "drivers/engine/options/task_config.h"
#include "drivers/oci/capabilities.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

namespace nl::drivers {
namespace {

/// As Nomad's docker driver; its podman driver gives a minute.
constexpr Duration kDockerCallTimeout = minutes(5);

struct DanglingBlock {
    bool enabled{true};
    bool dry_run{};
    Duration period{minutes(5)};
    Duration creation_grace{minutes(5)};
    NL_FIELDS(DanglingBlock, (1, enabled), (2, dry_run), (3, period), (4, creation_grace))
};
struct GcBlock {
    bool image{true};
    Duration image_delay{minutes(3)};
    bool container{true};
    Box<DanglingBlock> dangling_containers;
    NL_FIELDS(GcBlock, (1, image), (2, image_delay), (3, container), (4, dangling_containers))
};
struct VolumesBlock {
    std::optional<bool> enabled;
    std::string selinuxlabel;
    NL_FIELDS(VolumesBlock, (1, enabled), (2, selinuxlabel))
};
struct PluginAuthBlock {
    std::string config;
    std::string helper;
    NL_FIELDS(PluginAuthBlock, (1, config), (2, helper))
};
struct TlsBlock {
    std::string cert;
    std::string key;
    std::string ca;
    NL_FIELDS(TlsBlock, (1, cert), (2, key), (3, ca))
};
struct AllowedModesBlock {
    std::vector<std::string> pid;
    std::vector<std::string> ipc;
    std::vector<std::string> userns;
    std::vector<std::string> uts;
    NL_FIELDS(AllowedModesBlock, (1, pid), (2, ipc), (3, userns), (4, uts))
};
struct SocketBlock {
    std::string name{"default"};
    std::string socket_path;
    NL_FIELDS(SocketBlock, (1, name), (2, socket_path))
    static constexpr std::array<std::string_view, 1> kRequired{"socket_path"};
};
struct NetworkingBlock {
    std::string default_rootless_mode;
    NL_FIELDS(NetworkingBlock, (1, default_rootless_mode))
};
struct EnginePlugin {
    std::string endpoint;
    std::string socket_path;
    std::optional<bool> allow_privileged;
    std::optional<bool> allow_host_network;
    std::optional<std::vector<std::string>> allow_caps;
    std::optional<std::vector<std::string>> allow_runtimes;
    std::optional<std::vector<std::string>> allow_devices;
    std::vector<std::string> allow_security_opts;
    std::vector<std::string> extra_labels;
    Box<GcBlock> gc;
    Box<VolumesBlock> volumes;
    Box<PluginAuthBlock> auth;
    Box<LoggingBlock> logging;
    Box<TlsBlock> tls;
    std::string nvidia_runtime;
    std::string infra_image;
    Duration infra_image_pull_timeout{minutes(5)};
    Duration pull_activity_timeout{minutes(2)};
    std::int64_t pids_limit{};
    bool disable_log_collection{};
    bool disable_cpuset_management{};
    bool recover_stopped{};
    Duration image_pull_timeout{minutes(5)};
    bool windows_allow_insecure_container_admin{};
    std::vector<std::string> extra_hosts;
    std::vector<std::string> dns_servers;
    std::int64_t container_exists_attempts{5};
    std::int64_t oom_score_adj{};
    Box<AllowedModesBlock> allowed_modes;
    std::vector<SocketBlock> socket;
    Duration client_http_timeout{};
    Box<NetworkingBlock> networking;
    NL_FIELDS(
        EnginePlugin,
        (1, endpoint),
        (2, socket_path),
        (3, allow_privileged),
        (4, allow_host_network),
        (5, allow_caps),
        (6, allow_runtimes),
        (7, allow_devices),
        (8, allow_security_opts),
        (9, extra_labels),
        (10, gc),
        (11, volumes),
        (12, auth),
        (13, logging),
        (14, tls),
        (15, nvidia_runtime),
        (16, infra_image),
        (17, infra_image_pull_timeout),
        (18, pull_activity_timeout),
        (19, pids_limit),
        (20, disable_log_collection),
        (21, disable_cpuset_management),
        (22, recover_stopped),
        (23, image_pull_timeout),
        (24, windows_allow_insecure_container_admin),
        (25, extra_hosts),
        (26, dns_servers),
        (27, container_exists_attempts),
        (28, oom_score_adj),
        (29, allowed_modes),
        (30, socket),
        (31, client_http_timeout),
        (32, networking)
    )
};

/// The engine's address as it is written in the wild: "unix:///path", "unix://path", a plain path.
std::string endpoint_of(const std::string& written, Engine engine) {
    for (const std::string_view scheme : {"unix://", "unix:"}) {
        if (written.starts_with(scheme)) {
            const std::string path = written.substr(scheme.size());
            return "unix://" + std::string(path.starts_with('/') ? "" : "/") + path;
        }
    }
    return engine == Engine::Podman && written.starts_with('/') ? "unix://" + written : written;
}

std::string default_endpoint(Engine engine) {
    if (engine == Engine::Docker) {
        // As docker's own clients find it.
        const char* host = std::getenv("DOCKER_HOST");
        return host != nullptr && *host != '\0' ? host : "unix:///var/run/docker.sock";
    }
    return ::geteuid() == 0 ? "unix:///run/podman/podman.sock"
                            : fmt::format("unix:///run/user/{}/podman/podman.sock", ::geteuid());
}

Result<void> take_endpoint(const EnginePlugin& plugin, EnginePolicy& out) {
    const char* name = out.engine == Engine::Docker ? "docker" : "podman";
    std::string written = plugin.endpoint.empty() ? plugin.socket_path : plugin.endpoint;
    if (!plugin.socket.empty()) {
        if (!written.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "plugin \"{}\": socket blocks and socket_path are mutually exclusive",
                name
            );
        }
        // The one called "default" is, else the first.
        auto first = std::ranges::find(plugin.socket, "default", &SocketBlock::name);
        first = first == plugin.socket.end() ? plugin.socket.begin() : first;
        written = first->socket_path;
        out.socket_name = first->name;
        for (auto other = plugin.socket.begin(); other != plugin.socket.end(); ++other) {
            if (other != first) {
                out.other_sockets.emplace_back(
                    other->name, endpoint_of(other->socket_path, out.engine)
                );
            }
        }
    }
    out.endpoint =
        endpoint_of(written.empty() ? default_endpoint(out.engine) : written, out.engine);
    if (!out.endpoint.starts_with("unix:///") && !out.endpoint.starts_with("tcp://")) {
        return fail(
            ErrorCode::InvalidArgument,
            "plugin \"{}\": endpoint must be unix:///path or tcp://host:port, got \"{}\"",
            name,
            out.endpoint
        );
    }
    if (plugin.tls) {
        out.tls = {
            .ca_file = plugin.tls->ca, .cert_file = plugin.tls->cert, .key_file = plugin.tls->key
        };
    } else if (const char* verify = std::getenv("DOCKER_TLS_VERIFY");
               written.empty() && verify != nullptr && *verify != '\0' &&
               out.endpoint.starts_with("tcp://")) {
        const char* folder = std::getenv("DOCKER_CERT_PATH");
        const std::string base = folder != nullptr ? folder : "/root/.docker";
        out.tls = {
            .ca_file = base + "/ca.pem",
            .cert_file = base + "/cert.pem",
            .key_file = base + "/key.pem"
        };
    }
    if (out.endpoint.starts_with("unix://")) {
        // Nothing is to be encrypted there, though Nomad's own example has both.
        out.tls = {};
    }
    return {};
}

void take_rights(const EnginePlugin& plugin, const PolicyDefaults& defaults, EnginePolicy& out) {
    out.allow_privileged = plugin.allow_privileged.value_or(false);
    out.allow_host_network = plugin.allow_host_network.value_or(!defaults.strict);
    out.allow_devices = plugin.allow_devices;
    if (defaults.strict && !out.allow_devices) {
        out.allow_devices.emplace();
    }
    out.allow_security_opts = plugin.allow_security_opts;
    out.allow_caps = plugin.allow_caps.value_or(default_capabilities());
    if (plugin.volumes) {
        out.volumes_enabled = plugin.volumes->enabled.value_or(false);
        out.selinux_label = plugin.volumes->selinuxlabel;
    }
    if (plugin.allowed_modes) {
        const AllowedModesBlock& modes = *plugin.allowed_modes;
        out.allowed_modes = {modes.pid, modes.ipc, modes.userns, modes.uts};
    }
}

}  // namespace

std::vector<EnginePolicy> policy_of_each_socket(const EnginePolicy& policy) {
    std::vector<EnginePolicy> out{policy};
    for (const auto& [name, endpoint] : policy.other_sockets) {
        out.push_back(policy);
        out.back().socket_name = name;
        out.back().endpoint = endpoint;
    }
    return out;
}

Result<EnginePolicy> read_policy(
    Engine engine, const ValueMap& block, const PolicyDefaults& defaults
) {
    const char* owner = engine == Engine::Docker    ? "plugin \"docker\""
                        : defaults.of_podman_plugin ? "plugin \"nomad-driver-podman\""
                                                    : "plugin \"podman\"";
    NL_TRY(const EnginePlugin plugin, read_config<EnginePlugin>(owner, block));
    EnginePolicy out;
    out.engine = engine;
    out.strict = defaults.strict;
    NL_TRY_VOID(take_endpoint(plugin, out));
    take_rights(plugin, defaults, out);
    out.allow_runtimes = plugin.allow_runtimes.value_or(out.allow_runtimes);
    if (!plugin.nvidia_runtime.empty()) {
        out.nvidia_runtime = plugin.nvidia_runtime;
    }
    out.extra_labels = plugin.extra_labels;
    out.extra_hosts = plugin.extra_hosts;
    out.dns_servers = plugin.dns_servers;
    out.disable_cpuset_management = plugin.disable_cpuset_management;
    out.pids_limit = plugin.pids_limit;
    out.oom_score_adj = plugin.oom_score_adj;
    out.disable_log_collection = plugin.disable_log_collection;
    out.infra_image = plugin.infra_image.starts_with("https://") ? plugin.infra_image.substr(8)
                                                                 : plugin.infra_image;
    out.infra_image_pull_timeout = plugin.infra_image_pull_timeout;
    out.image_pull_timeout = plugin.image_pull_timeout;
    out.pull_activity_timeout = plugin.pull_activity_timeout;
    out.container_exists_attempts = plugin.container_exists_attempts;
    out.recover_stopped = plugin.recover_stopped;
    if (plugin.client_http_timeout.ns > 0) {
        out.call_timeout = plugin.client_http_timeout;
        out.short_call_timeout = plugin.client_http_timeout;
    } else if (engine == Engine::Docker) {
        out.call_timeout = kDockerCallTimeout;
    }
    if (plugin.networking) {
        out.rootless_network_mode = plugin.networking->default_rootless_mode;
    }
    if (plugin.gc) {
        out.gc_image = plugin.gc->image;
        out.gc_image_delay = plugin.gc->image_delay;
        out.gc_container = plugin.gc->container;
        if (plugin.gc->dangling_containers) {
            const DanglingBlock& d = *plugin.gc->dangling_containers;
            out.gc_dangling = d.enabled;
            out.gc_dangling_dry_run = d.dry_run;
            out.gc_dangling_period = d.period;
            out.gc_dangling_grace = d.creation_grace;
        }
    }
    if (plugin.auth) {
        out.auth_file = plugin.auth->config;
        out.auth_helper = plugin.auth->helper;
    }
    if (plugin.logging) {
        out.logging_type =
            plugin.logging->type.empty() ? plugin.logging->driver : plugin.logging->type;
        out.logging_config = plugin.logging->config;
        out.logging_config.insert(plugin.logging->options.begin(), plugin.logging->options.end());
    }
    return out;
}

}  // namespace nl::drivers
