#include "drivers/containerd/plan.h"

#include "drivers/config.h"
#include "drivers/engine/options/mounts.h"
#include "drivers/engine/options/privileges.h"
#include "drivers/engine/options/task_config.h"
#include "drivers/oci/allowed_devices.h"
#include "drivers/oci/capabilities.h"
#include "drivers/oci/oci_files.h"
#include "io/files.h"
#include "wire/value_json.h"

#include <algorithm>
#include "drivers/processes/cgroup_controllers.h"
#include "drivers/oci/nvidia_cdi.h"

namespace nl::drivers {
namespace {

constexpr const char* kContainerPath =
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
constexpr std::size_t kMaxProfileBytes = std::size_t{1} << 20;

using jobspec::CtrAuthBlock;
using jobspec::CtrMountBlock;
using jobspec::CtrTaskBlock;

// ---- the plugin's block

struct CtrVolumesBlock {
    std::optional<bool> enabled;
    NL_FIELDS(CtrVolumesBlock, (1, enabled))
};
struct CtrDanglingBlock {
    bool enabled{true};
    Duration period{minutes(5)};
    Duration creation_grace{minutes(5)};
    NL_FIELDS(CtrDanglingBlock, (1, enabled), (2, period), (3, creation_grace))
};
struct CtrGcBlock {
    bool image{true};
    Duration image_delay{minutes(3)};
    Box<CtrDanglingBlock> dangling_containers;
    NL_FIELDS(CtrGcBlock, (1, image), (2, image_delay), (3, dangling_containers))
};
struct CtrPluginBlock {
    bool enabled{true};
    std::string containerd_runtime;
    std::string stats_interval;
    std::optional<bool> allow_privileged;
    Box<CtrAuthBlock> auth;
    std::string socket_path;
    std::string namespace_;
    std::string snapshotter;
    std::optional<bool> allow_host_network;
    std::optional<std::vector<std::string>> allow_caps;
    std::optional<std::vector<std::string>> allow_devices;
    Box<CtrVolumesBlock> volumes;
    std::int64_t pids_limit{8192};
    std::vector<std::string> insecure_registries;
    Box<CtrGcBlock> gc;
    NL_FIELDS(
        CtrPluginBlock,
        (1, enabled),
        (2, containerd_runtime),
        (3, stats_interval),
        (4, allow_privileged),
        (5, auth),
        (6, socket_path),
        (7, namespace_),
        (8, snapshotter),
        (9, allow_host_network),
        (10, allow_caps),
        (11, allow_devices),
        (12, volumes),
        (13, pids_limit),
        (14, insecure_registries),
        (15, gc)
    )
};

// ---- the task's block

std::unexpected<Error> ctr_refused(std::string_view what, std::string_view option) {
    return fail(
        ErrorCode::PermissionDenied, "{} is not allowed on this node ({} is disabled)", what, option
    );
}

/// Kernel settings that belong to the container's own namespaces.
bool is_own_sysctl(const std::string& name, const OciInput& in) {
    const bool own_net = in.own_network || !in.net_ns.empty();
    return (name.starts_with("net.") && own_net) || name.starts_with("fs.mqueue.") ||
           name.starts_with("kernel.shm") || name.starts_with("kernel.msg") || name == "kernel.sem";
}

Result<void> add_ctr_mount(
    const ContainerdPolicy& policy,
    const client::TaskSpec& task,
    const CtrMountBlock& mount,
    OciInput& in,
    HeldPaths& held
) {
    const std::string target = mount.target.starts_with('/') ? mount.target : "/" + mount.target;
    if (mount.type == "tmpfs") {
        for (const std::string& option : mount.options) {
            const bool known = option == "ro" || option == "rw" || option == "noexec" ||
                               option == "nosuid" || option == "nodev" ||
                               option.starts_with("size=") || option.starts_with("mode=");
            if (!known) {
                return fail(
                    ErrorCode::InvalidArgument, "config: unknown tmpfs option \"{}\"", option
                );
            }
        }
        in.tmpfs.push_back({target, mount.options});
        return {};
    }
    if (mount.type != "bind" && mount.type != "volume") {
        return fail(
            ErrorCode::InvalidArgument,
            "config: mounts.type must be \"bind\", \"tmpfs\" or \"volume\", got \"{}\"",
            mount.type
        );
    }
    OciMount out{.destination = target};
    const bool read_only = std::ranges::find(mount.options, "ro") != mount.options.end();
    NL_TRY(
        MountSource found,
        resolve_mount_source(
            task,
            mount.source,
            read_only,
            {policy.volumes_enabled, policy.allow_privileged, policy.strict, policy.socket},
            held
        )
    );
    out.source = std::move(found.path);
    for (const std::string& option : mount.options) {
        if (option == "ro") {
            out.read_only = true;
        } else if (option == "rslave" || option == "slave") {
            out.propagation = "rslave";
        } else if (option == "rshared" || option == "shared") {
            // What the task mounts there would appear on the node.
            if (!policy.allow_privileged) {
                return ctr_refused("mount option \"" + option + "\"", "allow_privileged");
            }
            out.propagation = "rshared";
        } else if (option != "rw" && option != "rbind" && option != "bind" && option != "private" &&
                   option != "rprivate" && option != "nosuid" && option != "nodev") {
            return fail(ErrorCode::InvalidArgument, "config: unknown mount option \"{}\"", option);
        }
    }
    in.mounts.push_back(std::move(out));
    for (const std::string& socket : found.covered) {
        in.mounts.push_back(
            {.source = "/dev/null", .destination = target + "/" + socket, .read_only = true}
        );
    }
    return {};
}

/// What reaches beyond the container, unless the node's owner allowed it.
Result<void> check_ctr_rights(const ContainerdPolicy& policy, const CtrTaskBlock& c) {
    if (c.privileged && !policy.allow_privileged) {
        return ctr_refused("privileged mode", "allow_privileged");
    }
    if (!c.pid_mode.empty() && c.pid_mode != "private" && c.pid_mode != "host") {
        return fail(
            ErrorCode::InvalidArgument,
            "config: pid_mode must be \"private\" or \"host\", got \"{}\"",
            c.pid_mode
        );
    }
    if (c.pid_mode == "host" && !policy.allow_privileged) {
        return ctr_refused("pid_mode = \"host\"", "allow_privileged");
    }
    if (c.host_network && !policy.allow_host_network && !policy.allow_privileged) {
        return ctr_refused("host_network", "allow_host_network");
    }
    if ((!c.seccomp || !c.seccomp_profile.empty()) && !policy.allow_privileged) {
        return ctr_refused("changing the seccomp profile", "allow_privileged");
    }
    return {};
}

Result<void> add_ctr_devices(
    const ContainerdPolicy& policy,
    const client::TaskSpec& task,
    const CtrTaskBlock& c,
    OciInput& in
) {
    NL_TRY(in.devices, devices_of_task(task));
    if (const auto gpus = task.env.find("NVIDIA_VISIBLE_DEVICES"); gpus != task.env.end() && gpus->second != "void") {
        NL_TRY_VOID(add_nvidia_libraries({"/var/run/cdi", "/etc/cdi"}, in));
    }
    for (const std::string& path : c.devices) {
        std::string real = path;
        if (!policy.allow_privileged) {
            NL_TRY(real, allowed_device(path, policy.allow_devices));
        }
        NL_TRY(OciDevice one, device_of_node({.host_path = real, .task_path = path}));
        in.devices.push_back(std::move(one));
    }
    return {};
}

Result<void> add_ctr_files(
    const ContainerdPolicy& policy,
    const client::TaskSpec& task,
    const CtrTaskBlock& c,
    const std::string& folder,
    OciInput& in,
    HeldPaths& held
) {
    in.mounts.push_back({.source = task.alloc_dir, .destination = "/alloc"});
    in.mounts.push_back({.source = task.task_dir + "/local", .destination = "/local"});
    in.mounts.push_back({.source = task.task_dir + "/secrets", .destination = "/secrets"});
    if (const std::string logs = task.alloc_dir + "/logs"; io::exists(logs)) {
        // Written by the node alone.
        in.mounts.push_back({.source = logs, .destination = "/alloc/logs", .read_only = true});
    }
    for (const client::TaskMount& mount : task.mounts) {
        in.mounts.push_back(
            {.source = mount.host_path,
             .destination = mount.task_path,
             .read_only = mount.read_only,
             .safe = mount.host_path != "/dev",
             .propagation = mount.propagation == "host-to-task"    ? "rslave"
                            : mount.propagation == "bidirectional" ? "rshared"
                                                                   : "rprivate"}
        );
    }
    for (const CtrMountBlock& mount : c.mounts) {
        NL_TRY_VOID(add_ctr_mount(policy, task, mount, in, held));
    }
    if (!c.tmpfs_size.empty()) {
        NL_TRY(const std::int64_t bytes, read_size("tmpfs_size", c.tmpfs_size));
        in.tmpfs.push_back({"/tmp", {"mode=1777", fmt::format("size={}", bytes)}});
    }
    if (!c.shm_size.empty()) {
        NL_TRY(in.shm_bytes, read_size("shm_size", c.shm_size));
    }
    NameFiles names{.folder = folder, .always = c.host_dns};
    for (const std::string& extra : c.extra_hosts) {
        const std::size_t colon = extra.find(':');
        if (colon == std::string::npos || colon == 0 || colon + 1 == extra.size() ||
            extra.find_first_of(" \t\n") != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument,
                "config: extra_hosts entries must have the form \"name:address\", got \"{}\"",
                extra
            );
        }
        names.extra_hosts.push_back(extra.substr(colon + 1) + " " + extra.substr(0, colon));
    }
    in.hostname = c.hostname;
    return add_name_files(task.network, names, in);
}

}  // namespace

Result<ContainerdPolicy> read_containerd_policy(const ValueMap& block, bool strict) {
    NL_TRY(
        CtrPluginBlock plugin, read_config<CtrPluginBlock>("plugin \"containerd-driver\"", block)
    );
    ContainerdPolicy out;
    out.enabled = plugin.enabled;
    const std::pair<std::string*, std::string*> words[] = {
        {&plugin.socket_path, &out.socket},
        {&plugin.namespace_, &out.name_space},
        {&plugin.containerd_runtime, &out.runtime},
        {&plugin.snapshotter, &out.snapshotter}
    };
    for (const auto& [from, to] : words) {
        if (!from->empty()) {
            *to = std::move(*from);
        }
    }
    if (out.socket.starts_with("unix://")) {
        out.socket.erase(0, 7);
    }
    if (!out.socket.starts_with('/')) {
        return fail(
            ErrorCode::InvalidArgument,
            "plugin \"containerd-driver\": socket_path must be an absolute path, got \"{}\"",
            out.socket
        );
    }
    out.strict = strict;
    out.allow_privileged = plugin.allow_privileged.value_or(false);
    out.allow_host_network = plugin.allow_host_network.value_or(!strict);
    out.allow_caps = plugin.allow_caps.value_or(
        out.allow_privileged ? std::vector<std::string>{"all"} : default_capabilities()
    );
    out.allow_devices = plugin.allow_devices;
    if (strict && !out.allow_devices) {
        out.allow_devices.emplace();
    }
    out.volumes_enabled = plugin.volumes && plugin.volumes->enabled.value_or(false);
    out.pids_limit = plugin.pids_limit;
    out.insecure_registries = plugin.insecure_registries;
    if (plugin.auth) {
        out.login.username = plugin.auth->username;
        out.login.password = plugin.auth->password;
    }
    if (plugin.gc) {
        out.gc_image = plugin.gc->image;
        out.gc_image_delay = plugin.gc->image_delay;
        if (plugin.gc->dangling_containers) {
            const CtrDanglingBlock& d = *plugin.gc->dangling_containers;
            out.gc_dangling_period = d.enabled ? d.period : Duration{};
            out.gc_dangling_grace = d.creation_grace;
        }
    }
    return out;
}

Result<ContainerdPlan> plan_containerd(
    const ContainerdPolicy& policy, const client::TaskSpec& task, const std::string& folder
) {
    NL_TRY(CtrTaskBlock c, read_config<CtrTaskBlock>("driver containerd-driver", task.config));
    NL_TRY_VOID(check_ctr_rights(policy, c));
    ContainerdPlan plan;
    plan.held = HeldPaths(folder + "/held");
    plan.image = std::move(c.image);
    plan.login = policy.login;
    if (c.auth) {
        plan.login.username = c.auth->username;
        plan.login.password = c.auth->password;
    }
    plan.pull_timeout = c.image_pull_timeout;
    plan.user = task.user;
    plan.work_dir = std::move(c.cwd);
    plan.env = task.env;
    // A command takes the place of the image's own, behind the image's entry point.
    plan.has_entrypoint = task.config.contains("entrypoint");
    plan.process = std::move(c.entrypoint);
    auto& args = plan.process.empty() ? plan.args : plan.process;
    if (!c.command.empty()) {
        args.push_back(std::move(c.command));
    }
    args.insert(args.end(), c.args.begin(), c.args.end());

    OciInput& in = plan.spec;
    const std::vector<std::string> all{"all"};
    NL_TRY(
        in.capabilities,
        resolve_capabilities(
            c.privileged ? all : engine_default_capabilities(Engine::Docker),
            c.privileged ? all : policy.allow_caps,
            c.cap_add,
            c.cap_drop
        )
    );
    in.user_capabilities = requested_capabilities(in.capabilities, c.privileged ? all : c.cap_add);
    in.privileged = c.privileged;
    in.seccomp = c.seccomp;
    if (!c.seccomp_profile.empty()) {
        NL_TRY(const Bytes text, io::read_user_text(c.seccomp_profile, kMaxProfileBytes));
        NL_TRY(in.seccomp_profile, wire::parse_json(text));
    }
    in.root_read_only = c.readonly_rootfs;
    in.host_pid = c.pid_mode == "host";
    const bool joined = !task.network.net_ns.empty();
    if (c.host_network && joined) {
        return fail(
            ErrorCode::InvalidArgument,
            "config: host_network cannot be used with the group's network mode \"{}\"",
            task.network.mode
        );
    }
    in.own_network = !c.host_network && !joined;
    NL_TRY_VOID(add_ctr_files(policy, task, c, folder, in, plan.held));
    NL_TRY_VOID(add_ctr_devices(policy, task, c, in));
    for (const auto& [name, value] : c.sysctl) {
        if (!is_own_sysctl(name, in) && !policy.allow_privileged) {
            return ctr_refused("sysctl " + name, "allow_privileged");
        }
    }
    in.sysctl = std::move(c.sysctl);
    in.cpu_shares = std::max<std::int64_t>(task.cpu_shares, 2);
    in.cpus = fmt::format("{}", fmt::join(task.cores, ","));
    in.memory_mb =
        task.memory_max_mb == 0 ? task.memory_mb : std::max<std::int64_t>(task.memory_max_mb, 0);
    in.memory_soft_mb = task.memory_max_mb == 0 ? 0 : task.memory_mb;
    in.pids_max = c.pids_limit > 0 && (policy.pids_limit <= 0 || c.pids_limit < policy.pids_limit)
                      ? c.pids_limit
                      : policy.pids_limit;
    in.files_max = c.file_limit;
    return plan;
}

Result<OciInput> finish_plan(ContainerdPlan& plan, const ImageConfig& image, const TaskUser& user) {
    OciInput in = std::move(plan.spec);
    if (!plan.process.empty()) {
        in.args = std::move(plan.process);
    } else {
        in.args = plan.has_entrypoint ? std::vector<std::string>{} : image.entrypoint;
        const std::vector<std::string>& rest = plan.args.empty() ? image.command : plan.args;
        in.args.insert(in.args.end(), rest.begin(), rest.end());
    }
    if (in.args.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "neither the task nor the image {} specifies a command",
            plan.image
        );
    }
    // The task's own word counts; a variable is there once.
    const auto name_of = [](const std::string& entry) { return entry.substr(0, entry.find('=')); };
    bool has_path = plan.env.contains("PATH");
    for (const std::string& entry : image.env) {
        if (!plan.env.contains(name_of(entry))) {
            in.env.push_back(entry);
            has_path = has_path || name_of(entry) == "PATH";
        }
    }
    if (!has_path) {
        in.env.emplace_back(kContainerPath);
    }
    for (const auto& [name, value] : plan.env) {
        in.env.push_back(name + "=" + value);
    }
    in.cwd = !plan.work_dir.empty() ? plan.work_dir : image.work_dir.empty() ? "/" : image.work_dir;
    if (!in.cwd.starts_with('/')) {
        return fail(
            ErrorCode::InvalidArgument, "config: cwd must be an absolute path, got \"{}\"", in.cwd
        );
    }
    in.user = user;
    fit_to_controllers(in);
    return in;
}

}  // namespace nl::drivers
