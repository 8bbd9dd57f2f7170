#include "drivers/engine/options/create.h"

#include "base/letters.h"
#include "drivers/engine/options/container_network.h"
#include "drivers/engine/options/limits.h"
#include "drivers/engine/options/mounts.h"
#include "drivers/engine/options/privileges.h"
#include "drivers/engine/options/task_config.h"
#include "drivers/oci/allowed_devices.h"
#include "drivers/oci/capabilities.h"
#include "io/files.h"
#include "model/task_input.h"
#include "wire/value_json.h"

#include <algorithm>
#include <filesystem>
#include "base/strings.h"

namespace nl::drivers {
namespace {

constexpr std::int64_t kMinEngineLogBytes = std::int64_t{1} << 20;
constexpr std::size_t kMaxProfileBytes = std::size_t{1} << 20;

Value list(const std::vector<std::string>& items) {
    Value::List out;
    for (const std::string& item : items) {
        out.push_back(item);
    }
    return out;
}

Value map(const StringMap& items) {
    Value::Map out;
    for (const auto& [key, value] : items) {
        out.emplace(key, value);
    }
    return out;
}

/// The engine keeps as much of the output as the task's own log files do: what is written while no
/// agent runs is read later.
Value log_config(
    const EnginePolicy& policy, const client::TaskSpec& task, const ContainerConfig& c
) {
    std::string type = policy.logging_type;
    StringMap options = policy.logging_config;
    if (c.logging) {
        type = c.logging->type.empty() ? c.logging->driver : c.logging->type;
        options = c.logging->config;
        options.insert(c.logging->options.begin(), c.logging->options.end());
    }
    if (policy.engine == Engine::Podman) {
        // "nomad" is its driver's word for output that goes into the task's log files.
        const bool own = type.empty() || type == "nomad";
        return Value::Map{{"Type", own ? "k8s-file" : type}, {"Config", map(options)}};
    }
    if (type.empty() && options.empty()) {
        // Docker skips whole files for a reader that is two rotations behind, so one file holds the
        // whole allowance.
        const std::int64_t allowance = task.log_max_file_bytes * task.log_max_files;
        options = {
            {"max-size", std::to_string(std::max(allowance, kMinEngineLogBytes))}, {"max-file", "2"}
        };
    }
    return Value::Map{{"Type", type.empty() ? "json-file" : type}, {"Config", map(options)}};
}

StringMap labels_of(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    const std::string& files
) {
    StringMap out = c.labels;
    out.insert_or_assign(kAllocLabel, task.id.alloc.str());
    out.insert_or_assign(kInstanceLabel, task.id.str());
    out.insert_or_assign(kNodeLabel, task.node_id);
    out.insert_or_assign(kDirectoryLabel, std::filesystem::path(files).parent_path().string());
    const std::string parent = launching_job_id(task.job_id);
    const std::pair<const char*, std::string> extra[] = {
        {"job_name", task.job_name},
        {"job_id", task.job_id},
        {"parent_job_id", parent == task.job_id ? "" : parent},
        {"task_group_name", task.group},
        {"task_name", task.id.task},
        {"namespace", task.namespace_},
        {"node_name", task.node_name},
        {"node_id", task.node_id}
    };
    for (const auto& [name, value] : extra) {
        const bool wanted = std::ranges::any_of(policy.extra_labels, [&](const std::string& glob) {
            return glob == "*" || glob == name ||
                   (glob.ends_with('*') &&
                    std::string_view(name).starts_with(glob.substr(0, glob.size() - 1)));
        });
        if (wanted && !value.empty()) {
            out.insert_or_assign(std::string("com.hashicorp.nomad.") + name, value);
        }
    }
    return out;
}

/// As command lines take them: a profile for system calls is a file of the node, its text is what
/// the engine wants.
Result<Value> security_options(Engine engine, const std::vector<std::string>& written) {
    Value::List out;
    for (const std::string& option : written) {
        const std::size_t split = option.find_first_of("=:");
        const std::string name = option.substr(0, split);
        const std::string value = split == std::string::npos ? "" : option.substr(split + 1);
        if (split == std::string::npos && name != "no-new-privileges") {
            return fail(ErrorCode::InvalidArgument, "invalid security_opt: \"{}\"", option);
        }
        if (name != "seccomp" || value == "unconfined" || value.starts_with('{')) {
            out.push_back(option);
            continue;
        }
        const auto text = io::read_user_text(value, kMaxProfileBytes);
        const auto profile =
            text ? wire::parse_json(*text) : Result<Value>(std::unexpected(text.error()));
        if (!profile) {
            return fail(
                ErrorCode::InvalidArgument,
                "opening seccomp profile ({}) failed: {}",
                value,
                profile.error().message
            );
        }
        // Podman before 6.2 takes only a path, and Docker only the text.
        out.push_back("seccomp=" + (engine == Engine::Podman ? value : wire::write_json(*profile)));
    }
    return Value(std::move(out));
}

Result<Value::List> devices_of(
    const EnginePolicy& policy, const client::TaskSpec& task, const ContainerConfig& c
) {
    Value::List out;
    const auto add = [&](const std::string& from, const std::string& to, const std::string& may) {
        out.push_back(Value::Map{
            {"PathOnHost", from},
            {"PathInContainer", to.empty() ? from : to},
            {"CgroupPermissions", may.empty() ? "rwm" : may}
        });
    };
    for (const DeviceBlock& device : c.devices) {
        if (device.cgroup_permissions.find_first_not_of("rwm") != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument,
                "invalid cgroup permission string: \"{}\"",
                device.cgroup_permissions
            );
        }
        // The engine gets the path that was checked, because a task can redirect its own links.
        std::string real = device.host_path;
        if (!policy.allow_privileged) {
            NL_TRY(real, allowed_device(device.host_path, policy.allow_devices));
        }
        const std::string& inside = device.container_path;
        add(real, inside.empty() ? device.host_path : inside, device.cgroup_permissions);
    }
    for (const client::TaskDevice& device : task.devices) {
        add(device.host_path, device.task_path, device.permissions);
    }
    return out;
}

/// Null: as the image says.
Result<Value> command_of(const ContainerConfig& c) {
    std::vector<std::string> command = c.args;
    if (!c.command.empty()) {
        if (c.command.front() == ' ' || c.command.back() == ' ') {
            return fail(
                ErrorCode::InvalidArgument, "command contains extra white space: \"{}\"", c.command
            );
        }
        command.insert(command.begin(), c.command);
    }
    return command.empty() ? Value{} : list(command);
}

/// The runtime that shows a task its NVIDIA cards, and what hides them from others.
Result<void> add_cards(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    Value::Map& host,
    StringMap& env
) {
    const auto cards = task.env.find("NVIDIA_VISIBLE_DEVICES");
    const bool has_cards = cards != task.env.end() && cards->second != "void";
    if (has_cards && policy.engine == Engine::Podman) {
        // Podman ignores Runtime, and takes the names of the Container Device Interface instead.
        Value::List names;
        for (const std::string_view id : strings::split(cards->second, ",")) {
            names.emplace_back(fmt::format("nvidia.com/gpu={}", id));
        }
        const Value request = Value::Map{{"Driver", "cdi"}, {"DeviceIDs", std::move(names)}};
        host["DeviceRequests"] = Value::List(1, request);
        return {};
    }
    if (has_cards && !c.runtime.empty() && c.runtime != policy.nvidia_runtime) {
        return fail(
            ErrorCode::InvalidArgument,
            "conflicting runtime requests: gpu runtime \"{}\" conflicts with task runtime \"{}\"",
            policy.nvidia_runtime,
            c.runtime
        );
    }
    if (const std::string& runtime = has_cards ? policy.nvidia_runtime : c.runtime;
        !runtime.empty()) {
        host["Runtime"] = runtime;
    }
    if (c.runtime == policy.nvidia_runtime && cards == task.env.end()) {
        // The image's own word may be "all".
        env["NVIDIA_VISIBLE_DEVICES"] = "void";
    }
    return {};
}

Result<void> add_capabilities(
    const EnginePolicy& policy, const ContainerConfig& c, Value::Map& host
) {
    NL_TRY(const std::vector<std::string> caps, container_capabilities(policy, c));
    if (c.privileged) {
        return {};
    }
    const auto is_all = [](const std::string& word) { return lower_case(word) == "all"; };
    if (std::ranges::any_of(c.cap_add, is_all) && std::ranges::any_of(policy.allow_caps, is_all) &&
        c.cap_drop.empty()) {
        // Which there are, the engine knows: an older one refuses names of newer kernels.
        host["CapAdd"] = Value::List{Value("ALL")};
        return {};
    }
    if (policy.engine == Engine::Podman) {
        // Podman gives added capabilities to every user, so its defaults must not be added back.
        const auto added = requested_capabilities(caps, c.cap_add);
        const auto dropped = withheld_capabilities(caps);
        host["CapAdd"] = Value::List(added.begin(), added.end());
        host["CapDrop"] = Value::List(dropped.begin(), dropped.end());
        return {};
    }
    host["CapDrop"] = Value::List{Value("ALL")};
    Value::List names;
    for (const std::string& cap : caps) {
        names.push_back(cap.substr(4));
    }
    host["CapAdd"] = std::move(names);
    return {};
}

/// Where the image comes from.
Result<void> plan_image(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    ContainerPlan& plan
) {
    plan.image = c.image;
    for (const std::string_view scheme : {"docker://", "https://"}) {
        if (plan.image.starts_with(scheme)) {
            plan.image.erase(0, scheme.size());
        }
    }
    plan.force_pull = c.force_pull;
    plan.pull_timeout =
        c.image_pull_timeout.ns > 0 ? c.image_pull_timeout : policy.image_pull_timeout;
    plan.auth_soft_fail = c.auth_soft_fail;
    plan.arch = c.arch;
    plan.os = c.os;
    plan.variant = c.variant;
    if (c.auth) {
        plan.login.username = c.auth->username;
        plan.login.password = c.auth->password;
        plan.login.email = c.auth->email;
        plan.login.server = c.auth->server_address;
        plan.tls_verify = c.auth->tls_verify;
    }
    const MountRights none{.strict = policy.strict, .engine_socket = policy.endpoint};
    if (!c.load.empty()) {
        // An image comes from the allocation, whatever may be mounted.
        NL_TRY(
            const MountSource archive,
            resolve_mount_source(task, "local/" + c.load, true, none, plan.held)
        );
        plan.load = archive.path;
    }
    for (const std::string_view transport : {"docker-archive:", "oci-archive:"}) {
        if (policy.engine == Engine::Podman && plan.image.starts_with(transport)) {
            const std::string path = plan.image.substr(transport.size());
            if (path.starts_with("http://") || path.starts_with("https://")) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "config: the driver cannot download image {}; download it with an artifact block and refer to the file (\"{}local/image.tar\")",
                    c.image,
                    transport
                );
            }
            const MountRights rights{
                .volumes = policy.volumes_enabled,
                .strict = policy.strict,
                .engine_socket = policy.endpoint
            };
            NL_TRY(
                const MountSource archive, resolve_mount_source(task, path, true, rights, plan.held)
            );
            plan.load = archive.path;
            plan.image.clear();
        }
    }
    return {};
}

/// What runs, as whom and where.
Result<void> add_process(const client::TaskSpec& task, const ContainerConfig& c, Value::Map& body) {
    NL_TRY(Value command, command_of(c));
    if (!command.is_null()) {
        body["Cmd"] = std::move(command);
    }
    // One that is written and empty takes the place of the image's, too.
    if (const auto at = task.config.find("entrypoint");
        at != task.config.end() && !at->second.is_null()) {
        body["Entrypoint"] = list(c.entrypoint);
    }
    if (!task.user.empty()) {
        body["User"] = task.user;
    }
    if (!c.work_dir.empty()) {
        body["WorkingDir"] = c.work_dir;
    }
    // The engine itself stops the container when it restarts, and when the machine shuts down.
    constexpr Duration kEngineStopTimeout = seconds(10);
    if (task.kill_timeout > kEngineStopTimeout) {
        body["StopTimeout"] = (task.kill_timeout.ns - 1) / seconds(1).ns + 1;
    }
    if (task.kill_signal > 0) {
        body["StopSignal"] = std::to_string(task.kill_signal);
    }
    body["Tty"] = c.tty;
    body["OpenStdin"] = c.interactive;
    if (c.interactive && c.labels.contains(model::kInputOnceLabel)) {
        body["StdinOnce"] = true;
    }
    return {};
}

}  // namespace

std::string launching_job_id(const std::string& job_id) {
    // A dispatched or periodic job is named after the one it comes from.
    return job_id.substr(0, std::min(job_id.find("/dispatch-"), job_id.find("/periodic-")));
}

std::string container_name(std::string_view task, const Uuid& alloc) {
    std::string out = fmt::format("{}-{}", task, alloc.str());
    std::ranges::replace_if(
        out,
        [](char ch) {
            return !(
                (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') || (ch >= '0' && ch <= '9') ||
                ch == '_' || ch == '-' || ch == '.'
            );
        },
        '_'
    );
    return out;
}

ImageName parse_image(const std::string& image) {
    const std::size_t at = image.find('@');
    const std::string name = image.substr(0, at);
    const std::size_t slash = name.rfind('/');
    std::size_t colon = name.rfind(':');
    if (colon != std::string::npos && slash != std::string::npos && colon < slash) {
        colon = std::string::npos;
    }
    if (at != std::string::npos) {
        return {name.substr(0, colon) + image.substr(at), "", true};
    }
    return colon == std::string::npos
               ? ImageName{name, "latest", false}
               : ImageName{name.substr(0, colon), name.substr(colon + 1), false};
}

Result<ContainerPlan> plan_container(
    const EnginePolicy& policy, const client::TaskSpec& task, const std::string& files
) {
    ContainerPlan plan;
    NL_TRY(plan.config, read_container_config(policy.engine, task.config));
    const ContainerConfig& c = plan.config;
    NL_TRY_VOID(check_privileges(policy, c));
    if (!c.socket.empty() && c.socket != "default" && c.socket != policy.socket_name) {
        return fail(
            ErrorCode::InvalidArgument,
            "podman client with name \"{}\" was not found, check your podman driver config",
            c.socket
        );
    }
    plan.held = HeldPaths(files + "/held");
    plan.name = container_name(task.id.task, task.id.alloc);
    plan.tty = c.tty;
    NL_TRY_VOID(plan_image(policy, task, c, plan));

    Value::Map host;
    Value::Map body;
    NL_TRY_VOID(add_capabilities(policy, c, host));
    Value::List binds;
    NL_TRY(Value::List mounts, container_mounts(policy, task, c, files, binds, plan.held));
    host["Mounts"] = std::move(mounts);
    host["Binds"] = std::move(binds);
    if (!c.tmpfs.empty()) {
        Value::Map places;
        for (const std::string& item : c.tmpfs) {
            const std::size_t colon = item.find(':');
            places[item.substr(0, colon)] =
                colon == std::string::npos ? "" : item.substr(colon + 1);
        }
        host["Tmpfs"] = std::move(places);
    }
    host["AutoRemove"] = false;
    host["Privileged"] = c.privileged;
    host["ReadonlyRootfs"] = c.readonly_rootfs;
    host["LogConfig"] = log_config(policy, task, c);
    NL_TRY_VOID(add_limits(policy, task, c, host));
    NL_TRY_VOID(add_network(policy, task, c, body, host));
    const std::pair<const char*, std::string> words[] = {
        {"PidMode", namespace_mode(task.id, c.pid_mode)},
        {"IpcMode", namespace_mode(task.id, c.ipc_mode)},
        {"UTSMode", c.uts_mode},
        {"UsernsMode", c.userns_mode},
        {"CgroupnsMode", c.cgroupns},
        {"VolumeDriver", c.volume_driver}
    };
    for (const auto& [key, value] : words) {
        if (!value.empty()) {
            host[key] = value;
        }
    }
    for (const std::string& mode : {c.network_mode, c.pid_mode, c.ipc_mode}) {
        if (mode.starts_with(kOtherTask)) {
            plan.partners.push_back(mode.substr(kOtherTask.size()));
        }
    }
    NL_TRY(host["SecurityOpt"], security_options(policy.engine, c.security_opt));
    host["GroupAdd"] = list(c.group_add);
    host["StorageOpt"] = map(c.storage_opt);
    host["Sysctls"] = map(c.sysctl);
    if (c.init) {
        host["Init"] = true;
    }
    NL_TRY(Value::List devices, devices_of(policy, task, c));
    host["Devices"] = std::move(devices);

    StringMap env = task.env;
    add_port_map(c.port_map, env);
    NL_TRY_VOID(add_cards(policy, task, c, host, env));
    Value::List env_list;
    for (const auto& [name, value] : env) {
        env_list.push_back(name + "=" + value);
    }
    body["Env"] = std::move(env_list);
    body["Image"] = plan.image;
    NL_TRY_VOID(add_process(task, c, body));
    body["Labels"] = map(labels_of(policy, task, c, files));
    if (c.healthchecks && c.healthchecks->disable) {
        body["Healthcheck"] = Value::Map{{"Test", Value::List{Value("NONE")}}};
    }
    const std::string* log_type = host["LogConfig"].as_map()->at("Type").as_string();
    plan.collect_logs =
        !task.logs_disabled && !policy.disable_log_collection && *log_type != "none";
    body["HostConfig"] = std::move(host);
    plan.create = std::move(body);
    return plan;
}

}  // namespace nl::drivers
