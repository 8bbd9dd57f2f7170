#include "drivers/fingerprint/declared_devices.h"

#include "drivers/config.h"
#include "model/allocation/device_share.h"

#include <unistd.h>

#include <algorithm>
#include <set>

namespace nl::drivers {
namespace {

struct DeclaredMount {
    std::string host_path;
    std::string task_path;
    bool read_only{true};
    NL_FIELDS(DeclaredMount, (1, host_path), (2, task_path), (3, read_only))
    static constexpr std::array<std::string_view, 1> kRequired{"host_path"};
};

struct DeclaredInstance {
    std::string id;
    std::vector<std::string> paths{};
    std::vector<DeclaredMount> mount{};
    StringMap env{};
    NL_FIELDS(DeclaredInstance, (1, id), (2, paths), (3, mount), (4, env))
    static constexpr std::array<std::string_view, 1> kRequired{"id"};
};

struct DeclaredDevice {
    std::string vendor;
    std::string type;
    std::string name;
    /// Shorthand for instances that consist of one file, which is also their ID.
    std::vector<std::string> paths;
    StringMap attributes;
    std::vector<DeclaredInstance> instance;
    NL_FIELDS(
        DeclaredDevice,
        (1, vendor),
        (2, type),
        (3, name),
        (4, paths),
        (5, attributes),
        (6, instance)
    )
    static constexpr std::array<std::string_view, 3> kRequired{"vendor", "type", "name"};

    std::string full_id(const DeclaredInstance& one) const {
        return fmt::format("{}/{}/{}/{}", vendor, type, name, one.id);
    }
};

struct DevicesBlock {
    std::vector<DeclaredDevice> device;
    NL_FIELDS(DevicesBlock, (1, device))
};

Result<void> normalize_instance(DeclaredInstance& instance) {
    for (const std::string& path : instance.paths) {
        if (!path.starts_with("/dev/")) {
            return fail(
                ErrorCode::InvalidArgument,
                "plugin \"devices\": paths must be under /dev, got \"{}\"",
                path
            );
        }
    }
    for (DeclaredMount& mount : instance.mount) {
        mount.task_path = mount.task_path.empty() ? mount.host_path : mount.task_path;
        if (!mount.host_path.starts_with('/') || !mount.task_path.starts_with('/')) {
            return fail(
                ErrorCode::InvalidArgument,
                "plugin \"devices\": the mounts of instance \"{}\" need absolute paths",
                instance.id
            );
        }
    }
    return {};
}

Result<std::vector<DeclaredDevice>> read_declared_devices(const ValueMap& block) {
    NL_TRY(DevicesBlock config, read_config<DevicesBlock>("plugin \"devices\"", block));
    std::set<std::string> ids;
    for (DeclaredDevice& device : config.device) {
        for (const DeclaredInstance& one : device.instance) {
            if (one.id.contains('/') || model::device_share(one.id).name != one.id ||
                !ids.insert(device.full_id(one)).second) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "plugin \"devices\": instance ID \"{}\" must be a unique name, without a path "
                    "or a percentage",
                    one.id
                );
            }
        }
        for (const std::string& path : device.paths) {
            device.instance.push_back({path, {path}});
        }
        for (DeclaredInstance& one : device.instance) {
            NL_TRY_VOID(normalize_instance(one));
        }
    }
    return std::move(config.device);
}

model::NodeDevice fingerprint_instance(const DeclaredInstance& instance) {
    std::vector<std::string> files = instance.paths;
    for (const DeclaredMount& mount : instance.mount) {
        files.push_back(mount.host_path);
    }
    const auto missing = std::ranges::find_if(files, [](const std::string& path) {
        return ::access(path.c_str(), F_OK) != 0;
    });
    model::NodeDevice out;
    out.id = instance.id;
    out.healthy = missing == files.end();
    out.health_description = out.healthy ? "" : *missing + " does not exist";
    return out;
}

/// Instances can share files, such as a control device. Different values of a variable are joined.
void add_instance_to_task(
    const DeclaredInstance& instance, client::TaskSpec& task, StringMap& env
) {
    for (const std::string& path : instance.paths) {
        if (std::ranges::count(task.devices, path, &client::TaskDevice::host_path) == 0) {
            task.devices.push_back({path, path, "rwm"});
        }
    }
    for (const DeclaredMount& mount : instance.mount) {
        if (std::ranges::count(task.mounts, mount.task_path, &client::TaskMount::task_path) == 0) {
            task.mounts.push_back({mount.host_path, mount.task_path, mount.read_only, ""});
        }
    }
    for (const auto& [name, value] : instance.env) {
        std::string& joined = env.try_emplace(name, value).first->second;
        if (!("," + joined + ",").contains("," + value + ",")) {
            joined += "," + value;
        }
    }
}

}  // namespace

Result<std::vector<model::NodeDeviceResource>> configured_devices(const ValueMap& block) {
    NL_TRY(const auto devices, read_declared_devices(block));
    std::vector<model::NodeDeviceResource> out;
    for (const DeclaredDevice& device : devices) {
        model::NodeDeviceResource& group = out.emplace_back();
        group.vendor = device.vendor;
        group.type = device.type;
        group.name = device.name;
        for (const DeclaredInstance& instance : device.instance) {
            group.instances.push_back(fingerprint_instance(instance));
        }
        for (const auto& [key, value] : device.attributes) {
            group.attributes[key].string = value;
        }
    }
    return out;
}

Result<std::vector<std::string>> declared_gpu_files(const ValueMap& block) {
    NL_TRY(const auto devices, read_declared_devices(block));
    std::vector<std::string> out;
    for (const DeclaredDevice& device : devices) {
        for (const DeclaredInstance& instance : device.instance) {
            if (device.type == "gpu") {
                out.insert(out.end(), instance.paths.begin(), instance.paths.end());
            }
        }
    }
    return out;
}

Result<void> add_declared_devices(const ValueMap& block, client::TaskSpec& task) {
    NL_TRY(const auto devices, read_declared_devices(block));
    std::set<std::string> wanted(task.assigned_devices.begin(), task.assigned_devices.end());
    StringMap env;
    for (const DeclaredDevice& device : devices) {
        for (const DeclaredInstance& instance : device.instance) {
            if (wanted.erase(device.full_id(instance)) > 0) {
                add_instance_to_task(instance, task, env);
            }
        }
    }
    for (const std::string& id : wanted) {
        // NVIDIA's GPUs are detected rather than declared.
        if (!id.starts_with("nvidia/")) {
            return fail(ErrorCode::NotFound, "device {} is no longer declared on this node", id);
        }
    }
    for (const auto& [name, value] : env) {
        task.env.insert_or_assign(name, value);
    }
    return {};
}

}  // namespace nl::drivers
