#include "drivers/engine/options/mounts.h"

#include "drivers/engine/options/engine_sockets.h"
#include "drivers/engine/options/container_network.h"
#include "drivers/engine/options/hosts_file.h"
#include "drivers/oci/file_volumes.h"
#include "drivers/oci/oci_files.h"
#include "io/files.h"

#include <filesystem>

namespace nl::drivers {
namespace {

constexpr const char* kEveryRight =
    "mount source {} exposes a container engine socket, which gives the task full control of the node; set allow_privileged in the plugin block to allow it";

Value mount_value(
    const std::string& source,
    const std::string& target,
    bool read_only,
    const std::string& propagation
) {
    Value::Map out{
        {"Type", "bind"}, {"Source", source}, {"Target", target}, {"ReadOnly", read_only}
    };
    if (!propagation.empty()) {
        out["BindOptions"] = Value::Map{{"Propagation", propagation}};
    }
    return out;
}

/// Returns the SELinux option for files that the agent created. Other paths are relabeled only on
/// request, because a new label can lock out the node's own services.
std::string label_of_agent_files(const EnginePolicy& policy) {
    return policy.selinux_label.empty() && policy.selinux_enabled ? "z" : policy.selinux_label;
}

std::string label_of_volume(const EnginePolicy& policy, const client::TaskMount& mount) {
    if (!mount.selinux_label.empty()) {
        return mount.selinux_label;
    }
    // The directory of a dynamic host volume is named after the volume's ID.
    const bool is_dynamic = Uuid::parse(mount.host_path.substr(mount.host_path.rfind('/') + 1)).has_value();
    return is_dynamic || !mount.created_volume.empty() ? label_of_agent_files(policy) : "";
}

/// Engines relabel only mounts in the text form "source:target:options", which go to `binds`.
Result<void> add_bind_mount(const client::TaskMount& mount, const std::string& label, Value::List& mounts, Value::List& binds) {
    const std::string propagation = mount.propagation == "host-to-task"    ? "rslave"
                                    : mount.propagation == "bidirectional" ? "rshared"
                                                                           : "";
    if (label.empty()) {
        mounts.push_back(mount_value(mount.host_path, mount.task_path, mount.read_only, propagation));
        return {};
    }
    if (mount.host_path.contains(':') || mount.task_path.contains(':')) {
        return fail(
            ErrorCode::InvalidArgument,
            "cannot relabel the mount of {} at {} for SELinux: the paths must not contain colons",
            mount.host_path,
            mount.task_path
        );
    }
    binds.emplace_back(fmt::format(
        "{}:{}:{}{}{}", mount.host_path, mount.task_path, mount.read_only ? "ro," : "", label, propagation.empty() ? "" : "," + propagation
    ));
    return {};
}

/// Judges a path of the node without links; what of it is to be covered.
Result<std::vector<std::string>> check_host_path(
    const MountRights& rights, const std::string& real, bool read_only
) {
    if (rights.privileged) {
        return std::vector<std::string>{};
    }
    const std::vector<std::string> sockets = engine_sockets(rights.engine_socket);
    std::vector<std::string> below = sockets_below(real, sockets);
    const bool whole = real == "/" || !below.empty();
    if (is_engine_socket(real, sockets) || (whole && (!read_only || rights.strict))) {
        return fail(ErrorCode::PermissionDenied, kEveryRight, real);
    }
    return below;
}

MountRights rights_of(const EnginePolicy& policy) {
    return {policy.volumes_enabled, policy.allow_privileged, policy.strict, policy.endpoint};
}

/// The mounts that a job's configuration asks for, one after another.
class JobMounts {
public:
    JobMounts(const EnginePolicy& policy, const client::TaskSpec& task, HeldPaths& held)
        : policy_(policy), task_(task), held_(held) {}

    Result<void> add(const MountBlock& mount) {
        const std::string target =
            mount.target.starts_with('/') ? mount.target : "/" + mount.target;
        if (mount.type == "bind") {
            NL_TRY(const std::string source, resolve(mount.source, target, mount.readonly));
            mounts.push_back(mount_value(
                source,
                target,
                mount.readonly,
                mount.bind_options ? mount.bind_options->propagation : ""
            ));
            return {};
        }
        if (mount.type == "tmpfs") {
            return add_tmpfs(mount, target);
        }
        if (mount.type == "volume") {
            return add_volume(mount, target);
        }
        return fail(
            ErrorCode::InvalidArgument,
            "config: mount.type must be \"bind\", \"tmpfs\" or \"volume\", got \"{}\"",
            mount.type
        );
    }

    /// "source:target:options"
    Result<void> add(const std::string& volume, const std::string& volume_driver) {
        const std::size_t first = volume.find(':');
        if (first == std::string::npos || first == 0) {
            return fail(
                ErrorCode::InvalidArgument,
                "invalid docker volume \"{}\": not <src>:<destination> format",
                volume
            );
        }
        const std::size_t second = volume.find(':', first + 1);
        const std::string target = volume.substr(
            first + 1, second == std::string::npos ? std::string::npos : second - first - 1
        );
        std::string options = second == std::string::npos ? "" : volume.substr(second + 1);
        const std::string source = volume.substr(0, first);
        // A driver has names for its volumes; engines take anything else as a path all the same.
        if (!volume_driver.empty() && !source.starts_with('/') && !source.starts_with('.')) {
            binds.push_back(volume);
            return {};
        }
        const bool read_only = ("," + options + ",").find(",ro,") != std::string::npos;
        NL_TRY(const std::string real, resolve(source, target, read_only));
        if (!policy_.selinux_label.empty()) {
            options += (options.empty() ? "" : ",") + policy_.selinux_label;
        }
        binds.push_back(fmt::format("{}:{}{}{}", real, target, options.empty() ? "" : ":", options)
        );
        return {};
    }

    Value::List mounts;
    Value::List binds;

private:
    Result<std::string> resolve(
        const std::string& source, const std::string& target, bool read_only
    ) {
        NL_TRY(
            MountSource found,
            resolve_mount_source(task_, source, read_only, rights_of(policy_), held_)
        );
        for (const std::string& socket : found.covered) {
            mounts.push_back(mount_value("/dev/null", target + "/" + socket, true, ""));
        }
        return std::move(found.path);
    }

    Result<void> add_tmpfs(const MountBlock& mount, const std::string& target) {
        if (!mount.source.empty()) {
            return fail(ErrorCode::InvalidArgument, "invalid source, must be \"\" for tmpfs");
        }
        Value::Map options;
        if (mount.tmpfs_options && mount.tmpfs_options->size > 0) {
            options["SizeBytes"] = mount.tmpfs_options->size;
        }
        if (mount.tmpfs_options && mount.tmpfs_options->mode > 0) {
            options["Mode"] = mount.tmpfs_options->mode;
        }
        mounts.push_back(Value::Map{
            {"Type", "tmpfs"},
            {"Target", target},
            {"ReadOnly", mount.readonly},
            {"TmpfsOptions", std::move(options)}
        });
        return {};
    }

    Result<void> add_volume(const MountBlock& mount, const std::string& target) {
        if (mount.source.find('/') != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument,
                "volume mount source \"{}\" is not a valid volume name; use type = \"bind\" to mount a path",
                mount.source
            );
        }
        Value::Map options;
        if (mount.volume_options) {
            const jobspec::VolumeOptions& v = *mount.volume_options;
            options["NoCopy"] = v.no_copy;
            options["Labels"] = Value::Map(v.labels.begin(), v.labels.end());
            if (!v.subpath.empty()) {
                options["Subpath"] = v.subpath;
            }
            if (v.driver_config) {
                NL_TRY(options["DriverConfig"], volume_driver(*v.driver_config));
            }
        }
        if (!policy_.volumes_enabled) {
            // Another job's volume has a name as well.
            return fail(
                ErrorCode::PermissionDenied,
                "volumes are not enabled; cannot mount volume: \"{}\"",
                mount.source
            );
        }
        mounts.push_back(Value::Map{
            {"Type", "volume"},
            {"Source", mount.source},
            {"Target", target},
            {"ReadOnly", mount.readonly},
            {"VolumeOptions", std::move(options)}
        });
        return {};
    }

    /// A driver's options can name any device or directory of the node.
    Result<Value> volume_driver(const jobspec::VolumeDriver& driver) {
        if (!policy_.volumes_enabled) {
            return fail(
                ErrorCode::PermissionDenied,
                "volumes are not enabled; cannot use volume driver options"
            );
        }
        if (const auto device = driver.options.find("device");
            device != driver.options.end() && device->second.starts_with('/')) {
            std::error_code error;
            const auto real = std::filesystem::weakly_canonical(device->second, error);
            if (error) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "volume device {} cannot be resolved",
                    device->second
                );
            }
            NL_TRY_VOID(check_host_path(rights_of(policy_), real.string(), false));
        }
        return Value(Value::Map{
            {"Name", driver.name},
            {"Options", Value::Map(driver.options.begin(), driver.options.end())}
        });
    }

    const EnginePolicy& policy_;
    const client::TaskSpec& task_;
    HeldPaths& held_;
};

Result<void> add_task_directories(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    Value::List& mounts,
    Value::List& binds
) {
    struct Directory {
        std::string source;
        const char* target;
        bool read_only;
    };
    for (const Directory& one :
         {Directory{task.alloc_dir, "/alloc", false},
          Directory{task.task_dir + "/local", "/local", false},
          Directory{task.task_dir + "/secrets", "/secrets", false},
          // Written by the node alone: a task can neither forge nor lose its neighbours' output.
          Directory{task.alloc_dir + "/logs", "/alloc/logs", true}}) {
        std::error_code missing;
        if (one.read_only && !std::filesystem::exists(one.source, missing)) {
            continue;
        }
        NL_TRY_VOID(add_bind_mount({one.source, one.target, one.read_only, ""}, label_of_agent_files(policy), mounts, binds));
    }
    return {};
}

/// resolv.conf of a group's `dns` block, and hosts of an allocation's own network.
Result<void> add_name_mounts(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    const std::string& files,
    Value::List& out,
    Value::List& binds
) {
    const auto add = [&](const std::string& name) {
        return add_bind_mount({files + "/" + name, "/etc/" + name, true, ""}, label_of_agent_files(policy), out, binds);
    };
    const client::TaskNetwork& network = task.network;
    if (network.dns) {
        NL_TRY_VOID(io::make_directories(files, 0711));
        NL_TRY_VOID(
            io::write_file_atomic(files + "/resolv.conf", resolver_lines(*network.dns), 0644)
        );
        NL_TRY_VOID(add("resolv.conf"));
    }
    if (joins_allocation(policy.engine, task, c) && !network.ip.empty()) {
        NL_TRY(const std::string hosts, write_allocation_hosts(task, c.extra_hosts));
        NL_TRY_VOID(add_bind_mount({hosts, "/etc/hosts", false, ""}, label_of_agent_files(policy), out, binds));
    }
    return {};
}

}  // namespace

Result<MountSource> resolve_mount_source(
    const client::TaskSpec& task,
    const std::string& source,
    bool read_only,
    const MountRights& rights,
    HeldPaths& held
) {
    if (source.find('\0') != std::string::npos || source.find(':') != std::string::npos) {
        return fail(ErrorCode::InvalidArgument, "invalid mount source path \"{}\"", source);
    }
    const std::filesystem::path written =
        source.starts_with('/') ? source : task.task_dir + "/" + source;
    std::error_code error;
    const std::string real = std::filesystem::weakly_canonical(written, error).string();
    const std::string base =
        std::filesystem::canonical(std::filesystem::path(task.alloc_dir).parent_path(), error)
            .string();
    if (error || real.empty()) {
        return fail(ErrorCode::InvalidArgument, "mount source {} cannot be resolved", source);
    }
    if (real.starts_with(base + "/")) {
        NL_TRY(std::string path, held.hold(base, real));
        return MountSource{std::move(path), {}};
    }
    if (!rights.volumes) {
        return fail(
            ErrorCode::PermissionDenied,
            "volumes are not enabled; cannot mount host path: \"{}\" is outside of the "
            "allocation's directory",
            source
        );
    }
    NL_TRY(std::vector<std::string> covered, check_host_path(rights, real, read_only));
    return MountSource{real, std::move(covered)};
}

Result<Value::List> container_mounts(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& c,
    const std::string& files,
    Value::List& binds,
    HeldPaths& held
) {
    Value::List out;
    NL_TRY_VOID(add_task_directories(policy, task, out, binds));
    for (const client::TaskMount& mount : task.mounts) {
        client::TaskMount mounted = mount;
        if (const auto source = c.populate_volumes.find(mount.task_path);
            source != c.populate_volumes.end() && !mount.created_volume.empty() &&
            is_file_source(task.task_dir, source->second)) {
            NL_TRY(const std::string file, update_file_volume(mount.host_path, task.task_dir, source->second));
            NL_TRY(mounted.host_path, held.hold(mount.host_path, file));
        }
        NL_TRY_VOID(add_bind_mount(mounted, label_of_volume(policy, mount), out, binds));
    }
    if (!c.volume_driver.empty() && !policy.volumes_enabled) {
        return fail(
            ErrorCode::PermissionDenied,
            "volumes are not enabled; cannot use volume driver \"{}\"",
            c.volume_driver
        );
    }
    JobMounts asked(policy, task, held);
    for (const MountBlock& mount : c.mount) {
        NL_TRY_VOID(asked.add(mount));
    }
    for (const std::string& volume : c.volumes) {
        NL_TRY_VOID(asked.add(volume, c.volume_driver));
    }
    out.insert(out.end(), asked.mounts.begin(), asked.mounts.end());
    binds.insert(binds.end(), asked.binds.begin(), asked.binds.end());
    NL_TRY_VOID(add_name_mounts(policy, task, c, files, out, binds));
    return out;
}

}  // namespace nl::drivers
