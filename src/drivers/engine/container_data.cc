#include "drivers/engine/container_data.h"

#include "base/strings.h"
#include "base/value_access.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

namespace nl::drivers {
namespace {

constexpr std::size_t kAnonymousNameLength = 64;

ListedContainer read_listed_container(const Value& one) {
    const std::vector<std::string> names = text_list_at(one, {"Names"});
    const std::string state = text_at(one, {"State"});
    const auto task = client::TaskId::parse(text_at(one, {"Labels", kInstanceLabel}));
    ListedContainer out{
        .id = text_at(one, {"Id"}),
        .name = names.empty() ? "" : names.front().substr(names.front().rfind('/') + 1),
        .image = text_at(one, {"ImageID"}),
        .allocation = text_at(one, {"Labels", kAllocLabel}),
        .project = text_at(one, {"Labels", "com.docker.compose.project"}),
        .service = task ? task->task : text_at(one, {"Labels", "com.docker.compose.service"}),
        .is_running = state == "running" || state == "paused" || state == "restarting",
        .mounts = {}
    };
    for (const Value& mount : list_at(one, {"Mounts"})) {
        out.mounts.push_back(
            {text_at(mount, {"Name"}),
             text_at(mount, {"Source"}),
             text_at(mount, {"Destination"}),
             flag_at(mount, {"RW"})}
        );
    }
    return out;
}

/// Returns the host paths and the names of Docker volumes that the task's configuration writes to.
std::vector<std::string> configured_mount_sources(const ContainerConfig& config) {
    std::vector<std::string> out;
    for (const MountBlock& mount : config.mount) {
        if (!mount.readonly && !mount.source.empty()) {
            out.push_back(mount.source);
        }
    }
    for (const std::string& volume : config.volumes) {
        const auto parts = strings::split(volume, ":");
        const bool is_read_only =
            parts.size() > 2 && std::ranges::count(strings::split(parts[2], ","), "ro") > 0;
        if (!is_read_only && volume.starts_with('/') && !parts.front().ends_with(".sock")) {
            out.emplace_back(parts.front());
        }
    }
    return out;
}

}  // namespace

bool is_anonymous_volume(std::string_view name) {
    return name.size() == kAnonymousNameLength &&
           name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

bool is_path_within(std::string_view path, std::string_view directory) {
    return !directory.empty() && path.starts_with(directory) &&
           (path.size() == directory.size() || path[directory.size()] == '/');
}

Result<std::vector<ListedContainer>> list_containers(
    const EngineClient& engine, Duration timeout, const EngineCancel& stop
) {
    NL_TRY(const Value all, engine.call("GET", "/containers/json?all=1", {}, timeout, &stop));
    std::vector<ListedContainer> out;
    if (const Value::List* list = all.as_list()) {
        for (const Value& one : *list) {
            out.push_back(read_listed_container(one));
        }
    }
    return out;
}

Result<void> check_no_outside_writer(
    const EngineClient& engine,
    Duration timeout,
    const EngineCancel& stop,
    const client::TaskSpec& task,
    const ContainerPlan& plan
) {
    std::vector<client::TaskMount> created = task.mounts;
    std::erase_if(created, [](const client::TaskMount& mount) {
        return mount.created_volume.empty() || mount.read_only;
    });
    const std::vector<std::string> configured = configured_mount_sources(plan.config);
    if (created.empty() && configured.empty()) {
        return {};
    }
    NL_TRY(const auto containers, list_containers(engine, timeout, stop));
    const auto is_contested = [&](const ListedContainer& other, const ListedMount& mount) {
        const auto is_in_volume = [&](const client::TaskMount& own) {
            // The list has no source for some volumes.
            return is_path_within(mount.source, own.host_path) ||
                   own.host_path.ends_with("/" + mount.volume + "/_data");
        };
        const auto is_in_source = [&](const std::string& source) {
            return mount.volume == source || is_path_within(mount.source, source);
        };
        // Jobs may share host paths with unrelated containers on purpose.
        return mount.is_writable &&
               (std::ranges::any_of(created, is_in_volume) ||
                (other.project == task.job_id && std::ranges::any_of(configured, is_in_source)));
    };
    for (const ListedContainer& other : containers) {
        for (const ListedMount& mount : other.mounts) {
            if (other.allocation.empty() && other.is_running && is_contested(other, mount)) {
                return fail(
                    ErrorCode::Conflict,
                    "the container {0}, which is not part of the cluster, writes to {1}; to stop "
                    "it, run: docker update --restart=no {0} && docker stop {0}",
                    other.name,
                    mount.volume.empty() ? mount.source : "the volume " + mount.volume
                );
            }
        }
    }
    return {};
}

std::string volume_holder_name(std::string_view volume) {
    return fmt::format("nomad-lite-keep-{}", volume);
}

Result<void> hold_volume(
    const EngineClient& engine,
    Duration timeout,
    const EngineCancel& stop,
    const std::string& volume,
    const std::string& image
) {
    const Value reference = Value::Map{
        {"Type", "volume"}, {"Source", volume}, {"Target", "/held-volume"}, {"ReadOnly", true}
    };
    const Value body = Value::Map{
        {"Image", image},
        {"Entrypoint", Value::List(1, Value("true"))},
        {"HostConfig", Value::Map{{"NetworkMode", "none"}, {"Mounts", Value::List(1, reference)}}}
    };
    const auto created = engine.call(
        "POST", "/containers/create?name=" + volume_holder_name(volume), body, timeout, &stop
    );
    if (!created && created.error().code != ErrorCode::Conflict) {
        return std::unexpected(created.error());
    }
    return {};
}

VolumeOrigins find_volume_origins(const std::string& directory, WallTime container_created) {
    constexpr std::size_t kEntriesMax = 100'000;
    VolumeOrigins out;
    std::error_code error;
    std::size_t count = 0;
    for (std::filesystem::recursive_directory_iterator at(directory, error);
         !error && at != std::filesystem::end(at) && count < kEntriesMax;
         at.increment(error), ++count) {
        struct stat status{};
        if (::lstat(at->path().c_str(), &status) != 0 || S_ISDIR(status.st_mode)) {
            continue;
        }
        const WallTime changed{seconds(status.st_mtim.tv_sec).ns + status.st_mtim.tv_nsec};
        (changed < container_created ? out.has_image_files : out.is_written) = true;
    }
    out.is_written = out.is_written || count == kEntriesMax;
    return out;
}

}  // namespace nl::drivers
