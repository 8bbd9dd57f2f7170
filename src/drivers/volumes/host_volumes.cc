#include "drivers/volumes/host_volumes.h"

#include "drivers/files/closed_directory.h"
#include "drivers/processes/plugin_program.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/program_lookup.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

namespace nl::drivers {
namespace {

constexpr std::string_view kPrefix = "volume/";
constexpr std::string_view kMkdirVersion = "0.0.1";

bool is_volume_id(const std::string& id) {
    return Uuid::parse(id).has_value();
}

std::string text_of(int error) {
    return std::strerror(error);  // NOLINT(concurrency-mt-unsafe): glibc's is safe.
}

/// The value of a top-level member of a small JSON object, as text.
std::string member(std::string_view json, std::string_view name) {
    const std::size_t at = json.find("\"" + std::string(name) + "\"");
    if (at == std::string_view::npos) {
        return "";
    }
    std::string_view rest = json.substr(at + name.size() + 2);
    rest.remove_prefix(std::min(rest.find_first_not_of(": \t\r\n"), rest.size()));
    if (rest.starts_with('"')) {
        std::string out;
        for (std::size_t i = 1; i < rest.size() && rest[i] != '"'; ++i) {
            i += rest[i] == '\\' && i + 1 < rest.size() ? 1U : 0U;
            out.push_back(rest[i]);
        }
        return out;
    }
    return std::string(rest.substr(0, rest.find_first_of(",} \r\n")));
}

/// Closes the directory of volumes if the agent created it, and returns it. One that the user
/// created keeps its mode, so new volumes go into a subdirectory if other accounts can enter it.
std::string closed_volumes_directory(const std::string& directory, bool is_named) {
    struct stat info{};
    if (::stat(directory.c_str(), &info) != 0 || (info.st_mode & S_IXOTH) == 0) {
        return directory;
    }
    constexpr mode_t kModeOfAgent = 0711;
    const bool is_ours = !is_named || (info.st_mode & 07777U) == kModeOfAgent;
    return is_ours && close_directory(directory) ? directory : directory + "/private";
}

}  // namespace

HostVolumes::HostVolumes(Options options, env::BlobStore& store, const env::BlobsLoaded& records)
    : options_(std::move(options)),
      closed_dir_(closed_volumes_directory(options_.volumes_dir, options_.is_named)),
      store_(store),
      loop_({.name = "host-volumes"}) {
    for (const env::BlobRecord& record : records.records) {
        if (!record.key.starts_with(kPrefix)) {
            continue;
        }
        if (auto volume = decode<model::HostVolume>(record.data)) {
            std::string id = volume->id;
            volumes_.emplace(std::move(id), std::move(*volume));
        }
    }
    loop_.start();
}

HostVolumes::~HostVolumes() {
    loop_.stop();
}

Map<model::ClientHostVolumeConfig> HostVolumes::offered() const {
    Map<model::ClientHostVolumeConfig> out = options_.fixed;
    const std::scoped_lock lock(mutex_);
    for (const auto& [id, volume] : volumes_) {
        if (missing_.contains(id) || volume.state == model::kVolumeMoving) {
            continue;
        }
        out[volume.name] = {
            .name = volume.name,
            .path = volume.host_path,
            .read_only = false,
            .id = id,
            .restoring = volume.state == model::kVolumeRestoring
        };
    }
    return out;
}

void HostVolumes::restore() {
    for (auto& [id, volume] : volumes_) {
        Result<void> ready;
        if (volume.plugin_id.empty() || volume.plugin_id == "mkdir") {
            if (!io::exists(volume.host_path)) {
                ready = fail(ErrorCode::NotFound, "{} does not exist", volume.host_path);
            }
        } else if (auto made = run_create(volume)) {
            volume.host_path = made->host_path;
        } else {
            ready = std::unexpected(made.error());
        }
        if (!ready) {
            missing_.insert(id);
            io::log_warn(
                "client",
                "host volume \"{}\" is unavailable until the agent restarts: {}",
                volume.name,
                ready.error().message
            );
        }
    }
}

Result<void> HostVolumes::keep(const model::HostVolume& volume) {
    NL_TRY_VOID(store_.put(std::string(kPrefix) + volume.id, encode(volume), env::Durability::Power)
    );
    {
        const std::scoped_lock lock(mutex_);
        volumes_.insert_or_assign(volume.id, volume);
        missing_.erase(volume.id);
    }
    options_.on_change(offered());
    return {};
}

Result<void> HostVolumes::drop(const std::string& id) {
    NL_TRY_VOID(store_.erase(std::string(kPrefix) + id));
    {
        const std::scoped_lock lock(mutex_);
        volumes_.erase(id);
        missing_.erase(id);
    }
    created_.erase(id);
    options_.on_change(offered());
    return {};
}

std::optional<model::HostVolume> HostVolumes::find(const std::string& id) const {
    const std::scoped_lock lock(mutex_);
    const auto at = volumes_.find(id);
    return at == volumes_.end() ? std::nullopt : std::optional(at->second);
}

std::string HostVolumes::directory_of(const std::string& id) const {
    for (const char* parent : {"/", "/private/"}) {
        if (std::string path = options_.volumes_dir + parent + id; io::exists(path)) {
            return path;
        }
    }
    return closed_dir_ + "/" + id;
}

Result<void> HostVolumes::check_name_is_free(const model::HostVolume& volume) const {
    const std::scoped_lock lock(mutex_);
    for (const auto& [id, other] : volumes_) {
        // The copy that an abandoned move has left is never offered.
        if (other.name == volume.name && id != volume.id && other.state != model::kVolumeMoving) {
            return fail(
                ErrorCode::AlreadyExists, "volume \"{}\" already exists on this node", volume.name
            );
        }
    }
    if (options_.fixed.contains(volume.name)) {
        return fail(
            ErrorCode::AlreadyExists,
            "volume \"{}\" is already defined in this node's configuration",
            volume.name
        );
    }
    return {};
}

void HostVolumes::create(model::HostVolume volume, OnDone done) {
    loop_.must_post([this, v = std::move(volume), d = std::move(done)]() mutable {
        if (const auto cleared = clear_for_restore(v); !cleared) {
            d(std::unexpected(cleared.error()));
            return;
        }
        auto made = run_create(v);
        if (made) {
            v.host_path = made->host_path;
            v.capacity_bytes = made->capacity_bytes;
            created_[v.id] = io::now();
            // A repeated request must not undo the end of its restore.
            const auto own = find(v.id);
            if (v.state == model::kVolumeRestoring && own && own->modify_index == v.modify_index) {
                v.state = own->state;
            }
            if (auto kept = keep(v); !kept) {
                made = std::unexpected(kept.error());
            }
        }
        d(std::move(made));
    });
}

void HostVolumes::register_one(model::HostVolume volume, OnDone done) {
    loop_.must_post([this, v = std::move(volume), d = std::move(done)]() mutable {
        std::error_code error;
        if (!v.host_path.starts_with('/') || !std::filesystem::exists(v.host_path, error)) {
            d(fail(
                ErrorCode::InvalidArgument,
                "host path \"{}\" does not exist on this node",
                v.host_path
            ));
            return;
        }
        created_[v.id] = io::now();
        if (auto kept = keep(v); !kept) {
            d(std::unexpected(kept.error()));
            return;
        }
        d(protocol::VolumeAnswer{v.host_path, v.capacity_bytes});
    });
}

void HostVolumes::remove(model::HostVolume volume, OnDone done) {
    loop_.must_post([this, v = std::move(volume), d = std::move(done)] {
        const auto removed = discard_copy(v.id);
        d(removed ? Result<protocol::VolumeAnswer>() : std::unexpected(removed.error()));
    });
}

namespace {

std::vector<std::string> plugin_env(
    const std::string& operation,
    const model::HostVolume& v,
    const std::string& volumes_dir,
    const std::string& plugin_dir,
    const Uuid& node,
    const std::string& pool
) {
    std::string parameters = "{";
    for (const auto& [key, value] : v.parameters) {
        parameters += parameters.size() > 1 ? "," : "";
        wire::append_json_string(parameters, key);
        parameters += ':';
        wire::append_json_string(parameters, value);
    }
    return {
        io::system_path_variable(),
        "DHV_OPERATION=" + operation,
        "DHV_VOLUMES_DIR=" + volumes_dir,
        "DHV_PLUGIN_DIR=" + plugin_dir,
        "DHV_NAMESPACE=" + v.namespace_,
        "DHV_VOLUME_NAME=" + v.name,
        "DHV_VOLUME_ID=" + v.id,
        "DHV_NODE_ID=" + node.str(),
        "DHV_NODE_POOL=" + pool,
        fmt::format("DHV_CAPACITY_MIN_BYTES={}", v.requested_capacity_min_bytes),
        fmt::format("DHV_CAPACITY_MAX_BYTES={}", v.requested_capacity_max_bytes),
        "DHV_PARAMETERS=" + parameters + "}",
        "DHV_CREATED_PATH=" + v.host_path
    };
}

}  // namespace

Result<protocol::VolumeAnswer> HostVolumes::run_create(const model::HostVolume& v) {
    // Looked at here as well as on the server: a name with a slash would run any program of the
    // node.
    if (!is_plugin_name(v.plugin_id)) {
        return fail(
            ErrorCode::InvalidArgument, "invalid plugin ID \"{}\"", v.plugin_id
        );
    }
    if (!is_volume_id(v.id)) {
        return fail(ErrorCode::InvalidArgument, "invalid volume ID \"{}\"", v.id);
    }
    NL_TRY_VOID(check_name_is_free(v));
    NL_TRY_VOID(io::make_directories(closed_dir_, 0700));
    if (v.plugin_id == "mkdir") {
        const std::string path = directory_of(v.id);
        unsigned mode = 0700;
        if (const auto at = v.parameters.find("mode"); at != v.parameters.end()) {
            const std::string& text = at->second;
            const auto [end, error] =
                std::from_chars(text.data(), text.data() + text.size(), mode, 8);
            if (error != std::errc{} || end != text.data() + text.size() || mode > 07777) {
                return fail(
                    ErrorCode::InvalidArgument, "mkdir: mode \"{}\" is not an octal number", text
                );
            }
        }
        std::array<std::int64_t, 2> owner{-1, -1};
        for (const auto& [index, key] : {std::pair(0U, "uid"), std::pair(1U, "gid")}) {
            if (const auto at = v.parameters.find(key); at != v.parameters.end()) {
                const std::string& text = at->second;
                const auto [end, error] =
                    std::from_chars(text.data(), text.data() + text.size(), owner[index]);
                if (error != std::errc{} || end != text.data() + text.size() || owner[index] < 0) {
                    return fail(
                        ErrorCode::InvalidArgument, "mkdir: {} \"{}\" is not a number", key, text
                    );
                }
            }
        }
        if (mkdir(path.c_str(), mode) != 0 && errno != EEXIST) {
            return fail(ErrorCode::Unavailable, "{}: {}", path, text_of(errno));
        }
        if (chmod(path.c_str(), mode) != 0 ||
            ((owner[0] >= 0 || owner[1] >= 0) &&
             chown(path.c_str(), static_cast<uid_t>(owner[0]), static_cast<gid_t>(owner[1])) != 0
            )) {
            return fail(ErrorCode::Unavailable, "{}: {}", path, text_of(errno));
        }
        return protocol::VolumeAnswer{path, 0};
    }
    const std::string program = options_.plugin_dir + "/" + v.plugin_id;
    if (options_.plugin_dir.empty() || access(program.c_str(), X_OK) != 0) {
        return fail(ErrorCode::NotFound, "no such plugin \"{}\" on this node", v.plugin_id);
    }
    NL_TRY(
        const std::string said,
        run_plugin(
            program,
            {"create"},
            plugin_env(
                "create",
                v,
                options_.volumes_dir,
                options_.plugin_dir,
                options_.node_id,
                options_.node_pool
            ),
            options_.plugin_timeout
        )
    );
    protocol::VolumeAnswer answer;
    answer.host_path = member(said, "path");
    const std::string bytes = member(said, "bytes");
    std::from_chars(bytes.data(), bytes.data() + bytes.size(), answer.capacity_bytes);
    if (!answer.host_path.starts_with('/')) {
        return fail(ErrorCode::Unavailable, "plugin \"{}\" did not return an absolute path: {}", v.plugin_id, said);
    }
    return answer;
}

Result<void> HostVolumes::run_remove(const model::HostVolume& asked) {
    model::HostVolume v;
    {
        const std::scoped_lock lock(mutex_);
        v = volumes_.at(asked.id);
    }
    if (v.plugin_id.empty()) {
        // Registered: what is in it is not ours to remove.
        return {};
    }
    if (v.plugin_id == "mkdir") {
        const std::string path = directory_of(v.id);
        if (!is_volume_id(v.id)) {
            return fail(ErrorCode::InvalidArgument, "invalid volume ID \"{}\"", v.id);
        }
        std::error_code error;
        std::filesystem::remove_all(link_directory(v.id), error);
        std::filesystem::remove_all(path, error);
        return error ? fail(ErrorCode::Unavailable, "{}: {}", path, error.message())
                     : Result<void>{};
    }
    if (!is_plugin_name(v.plugin_id)) {
        return fail(
            ErrorCode::InvalidArgument, "invalid plugin ID \"{}\"", v.plugin_id
        );
    }
    NL_TRY(
        const std::string said,
        run_plugin(
            options_.plugin_dir + "/" + v.plugin_id,
            {"delete"},
            plugin_env(
                "delete",
                v,
                options_.volumes_dir,
                options_.plugin_dir,
                options_.node_id,
                options_.node_pool
            ),
            options_.plugin_timeout
        )
    );
    static_cast<void>(said);
    return {};
}

StringMap HostVolumes::attributes() const {
    StringMap out;
    out["plugins.host_volume.mkdir.version"] = kMkdirVersion;
    out[std::string(protocol::kServesVolumeCalls)] = "true";
    const auto names = options_.plugin_dir.empty()
                           ? Result<std::vector<std::string>>(std::vector<std::string>{})
                           : io::list_directory(options_.plugin_dir);
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
        const std::string program = options_.plugin_dir + "/" + name;
        if (!is_plugin_name(name) || access(program.c_str(), X_OK) != 0) {
            continue;
        }
        const auto said = run_plugin(
            program,
            {"fingerprint"},
            {io::system_path_variable(),
             "DHV_OPERATION=fingerprint"},
            seconds(5)
        );
        const std::string version = said ? member(*said, "version") : "";
        if (!version.empty()) {
            out["plugins.host_volume." + name + ".version"] = version;
        }
    }
    return out;
}

}  // namespace nl::drivers
