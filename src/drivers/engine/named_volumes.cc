#include "drivers/engine/named_volumes.h"

#include "base/bytes.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "crypto/hash.h"
#include "drivers/engine/container_data.h"
#include "drivers/files/memory_tar.h"
#include "drivers/oci/directory_volumes.h"
#include "drivers/oci/file_volumes.h"
#include "drivers/oci/image_accounts.h"
#include "drivers/oci/new_volumes.h"
#include "model/docker_volumes.h"

#include <algorithm>
#include <filesystem>
#include <mutex>
#include <set>

namespace nl::drivers {
namespace {

constexpr Duration kVolumeListTimeout = seconds(2);
constexpr std::size_t kReportedVolumesMax = 2000;

/// A task that shares a volume must not start while it is being filled.
std::mutex volume_filling_mutex;

/// Docker's name for a volume, which differs from the host volume's if it was an anonymous one.
std::string docker_name_of(const client::TaskMount& mount) {
    const std::string name = std::filesystem::path(mount.host_path).parent_path().filename();
    return is_anonymous_volume(name) ? name : mount.created_volume;
}

void mount_by_name(ContainerPlan& plan, const client::TaskMount& mount) {
    Value::Map* host = (*plan.create.as_map())["HostConfig"].as_map();
    Value::List* mounts = host == nullptr ? nullptr : (*host)["Mounts"].as_list();
    if (mounts == nullptr) {
        return;
    }
    for (Value& one : *mounts) {
        if (text_at(one, {"Target"}) == mount.task_path) {
            one = Value::Map{
                {"Type", "volume"},
                {"Source", docker_name_of(mount)},
                {"Target", mount.task_path},
                {"ReadOnly", mount.read_only}
            };
        }
    }
}

Value::Map bind_volume_options(const client::TaskMount& mount) {
    return {{"type", "none"}, {"o", "bind"}, {"device", mount.host_path}};
}

/// Engines copy from the image into an empty volume, but not into a bind mount. This creates a
/// container that has the directory as a volume, and that is never started.
Result<std::string> create_filler(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const ContainerPlan& plan,
    const Value::Map& volume
) {
    Value::Map body{
        {"Entrypoint", Value::List{Value("true")}},
        {"HostConfig", Value::Map{{"NetworkMode", "none"}, {"Mounts", Value::List{Value(volume)}}}}
    };
    for (const char* key : {"Image", "Labels", "User"}) {
        if (const Value* value = value_at(plan.create, {key})) {
            body[key] = *value;
        }
    }
    ContainerPlan filler;
    filler.name = plan.name + "-volume";
    filler.create = std::move(body);
    return setup.containers.create(filler, task.id, setup.stop);
}

/// Docker copies the files when it creates the container.
Result<void> fill_with_docker(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const ContainerPlan& plan,
    const client::TaskMount& mount
) {
    const Value::Map driver{{"Name", "local"}, {"Options", bind_volume_options(mount)}};
    const Value::Map volume{
        {"Type", "volume"},
        {"Target", mount.task_path},
        {"VolumeOptions", Value::Map{{"DriverConfig", driver}}}
    };
    NL_TRY(const std::string container, create_filler(setup, task, plan, volume));
    setup.containers.remove(container);
    return {};
}

/// Podman ignores the options of an anonymous volume, and copies the files only when it initializes
/// the container.
Result<void> fill_with_podman(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const ContainerPlan& plan,
    const client::TaskMount& mount
) {
    const std::string name = fmt::format("{}-{:08x}", plan.name, crc32c(mount.host_path));
    const auto call = [&](const char* method, const std::string& target, const Value& body) {
        return setup.engine.call(method, target, body, setup.policy.call_timeout, &setup.stop);
    };
    // Podman unmounts the volume before it removes it, so the directory keeps its files.
    const auto remove_volume = [&] {
        static_cast<void>(call("DELETE", "/volumes/" + percent_encode(name) + "?force=true", {}));
    };
    remove_volume();
    NL_TRY_VOID(call(
        "POST",
        "/volumes/create",
        Value::Map{{"Name", name}, {"Driver", "local"}, {"DriverOpts", bind_volume_options(mount)}}
    ));
    const auto container = create_filler(
        setup, task, plan, {{"Type", "volume"}, {"Source", name}, {"Target", mount.task_path}}
    );
    if (container) {
        // This fails after the copy if the image has no `true`.
        static_cast<void>(call("POST", "/v4.0.0/libpod/containers/" + *container + "/init", {}));
        setup.containers.remove(*container);
    }
    remove_volume();
    return container ? Result<void>() : std::unexpected(container.error());
}

Result<TaskUser> user_of_container(const CreatedVolumeSetup& setup, const std::string& container) {
    const std::string path = "/containers/" + container;
    const Duration timeout = setup.policy.call_timeout;
    NL_TRY(const Value details, setup.engine.call("GET", path + "/json", {}, timeout, &setup.stop));
    const std::string user = text_at(details, {"Config", "User"});
    const auto read_file = [&](const char* file) {
        EngineRequest request;
        request.target = path + "/archive?path=" + file;
        const auto response = setup.engine.send(request, timeout, &setup.stop);
        return response && response->status == 200 ? first_file_in_tar(response->body) : "";
    };
    return user.empty()
               ? TaskUser()
               : resolve_image_user(user, read_file("/etc/passwd"), read_file("/etc/group"));
}

Result<void> follow_directory(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const client::TaskMount& mount,
    const std::string& source,
    TaskUser user
) {
    const std::string record = setup.records + "/" + hex_encode(crypto::sha256(mount.host_path));
    const auto kept =
        update_directory_volume({mount.host_path, task.task_dir, source, record, std::move(user)});
    if (!kept) {
        return fail(
            kept.error().code,
            "cannot populate the volume {} from {}: {}",
            mount.created_volume,
            source,
            kept.error().message
        );
    }
    if (!kept->empty()) {
        setup.notify(fmt::format(
            "{}/{} keeps what the container wrote, instead of the new contents in {}",
            mount.task_path,
            kept->front(),
            source
        ));
    }
    return {};
}

Result<void> check_populated_volumes(const client::TaskSpec& task, const ContainerPlan& plan) {
    for (const auto& entry : plan.config.populate_volumes) {
        if (std::ranges::none_of(task.mounts, [&](const client::TaskMount& mount) {
                return mount.task_path == entry.first && !mount.created_volume.empty();
            })) {
            return fail(
                ErrorCode::InvalidArgument,
                "config: populate_volumes names {}, but no volume with create = true is mounted "
                "there",
                entry.first
            );
        }
    }
    return {};
}

}  // namespace

/// With options, the directory holds the data only while a container uses the volume.
bool is_plain_local_volume(const Value& volume) {
    const Value* options = value_at(volume, {"Options"});
    return text_at(volume, {"Driver"}) == "local" &&
           (options == nullptr || options->as_map() == nullptr || options->as_map()->empty());
}

void add_docker_volume_attributes(
    const EngineClient& engine, const EngineCancel& stop, StringMap& out
) {
    const auto reply = engine.call("GET", "/volumes", {}, kVolumeListTimeout, &stop);
    if (!reply) {
        return;
    }
    const Value* listed = value_at(*reply, {"Volumes"});
    const Value::List none;
    std::set<std::string> names;
    for (const Value& volume :
         listed != nullptr && listed->as_list() != nullptr ? *listed->as_list() : none) {
        const std::string name = text_at(volume, {"Name"});
        const std::string path = text_at(volume, {"Mountpoint"});
        const std::string suffix = "/" + name + "/_data";
        if (!is_anonymous_volume(name) && is_plain_local_volume(volume) && path.ends_with(suffix)) {
            names.insert(name);
            out[std::string(model::kDockerVolumesDirAttribute)] =
                path.substr(0, path.size() - suffix.size());
        }
    }
    if (names.size() <= kReportedVolumesMax) {
        out[std::string(model::kDockerVolumesAttribute)] = fmt::format("{}", fmt::join(names, ","));
    }
}

Result<void> prepare_created_volumes(
    const CreatedVolumeSetup& setup, const client::TaskSpec& task, ContainerPlan& plan
) {
    NL_TRY_VOID(check_populated_volumes(task, plan));
    const bool is_docker = setup.policy.engine == Engine::Docker;
    for (const client::TaskMount& mount : task.mounts) {
        // A rootless podman cannot write to the agent's directories.
        if (mount.created_volume.empty() || (!is_docker && setup.policy.rootless)) {
            continue;
        }
        const auto named = setup.engine.call(
            "GET",
            "/volumes/" + percent_encode(docker_name_of(mount)),
            {},
            setup.policy.call_timeout,
            &setup.stop
        );
        if (named && text_at(*named, {"Mountpoint"}) == mount.host_path) {
            mount_by_name(plan, mount);
            continue;
        }
        const std::scoped_lock lock(volume_filling_mutex);
        std::error_code unreadable;
        if (plan.config.populate_volumes.contains(mount.task_path) ||
            !std::filesystem::is_empty(mount.host_path, unreadable)) {
            continue;
        }
        if (named) {
            setup.notify(fmt::format(
                "The host volume {} starts empty. {}'s volume of that name, in {}, is not used",
                mount.created_volume,
                is_docker ? "Docker" : "Podman",
                text_at(*named, {"Mountpoint"})
            ));
        }
        NL_TRY_VOID((is_docker ? fill_with_docker : fill_with_podman)(setup, task, plan, mount));
    }
    return {};
}

Result<void> finish_created_volumes(
    const CreatedVolumeSetup& setup,
    const client::TaskSpec& task,
    const ContainerPlan& plan,
    const std::string& container
) {
    for (const client::TaskMount& mount : task.mounts) {
        if (mount.created_volume.empty()) {
            continue;
        }
        if (const std::string name = docker_name_of(mount);
            mount.host_path.ends_with("/" + name + "/_data")) {
            // A new holder lets the earlier version's image go. Meanwhile, `container` has the
            // volume.
            const Duration timeout = setup.policy.call_timeout;
            static_cast<void>(setup.engine.call(
                "DELETE", "/containers/" + volume_holder_name(name), {}, timeout, &setup.stop
            ));
            if (const auto held = hold_volume(
                    setup.engine, timeout, setup.stop, name, text_at(plan.create, {"Image"})
                );
                !held) {
                setup.notify(fmt::format(
                    "Docker may prune the volume {} while the job is stopped: {}",
                    name,
                    held.error().message
                ));
            }
        }
        const std::scoped_lock lock(volume_filling_mutex);
        const auto source = plan.config.populate_volumes.find(mount.task_path);
        const bool has_source = source != plan.config.populate_volumes.end();
        if (has_source && is_file_source(task.task_dir, source->second)) {
            if (!mount.read_only) {
                give_file_volume_to(
                    mount.host_path, user_of_container(setup, container).value_or(TaskUser())
                );
            }
            if (file_volume_ignores_source(mount.host_path, task.task_dir, source->second)) {
                setup.notify(fmt::format(
                    "{} keeps what the container wrote, instead of the new contents of {}",
                    mount.task_path,
                    source->second
                ));
            }
        } else if (has_source) {
            NL_TRY(TaskUser user, user_of_container(setup, container));
            NL_TRY_VOID(follow_directory(setup, task, mount, source->second, std::move(user)));
        } else if (!mount.read_only && volume_needs_owner(mount.host_path)) {
            // The engine reports an unknown user when it starts the container.
            give_volume_to(
                mount.host_path, user_of_container(setup, container).value_or(TaskUser())
            );
        }
    }
    return {};
}

}  // namespace nl::drivers
