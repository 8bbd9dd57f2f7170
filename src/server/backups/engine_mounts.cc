#include "server/backups/engine_mounts.h"

#include "base/strings.h"
#include "base/value_access.h"

#include <algorithm>
#include <array>

namespace nl::server {
namespace {

constexpr std::array kPathsWithoutData{
    "/dev", "/proc", "/sys", "/run", "/var/run", "/tmp/.X11-unix", "/etc/localtime", "/etc/timezone"
};
/// Removable disks are mounted here.
constexpr const char* kMediaDirectory = "/run/media";

bool may_hold_data(std::string_view path) {
    // A relative path is in the task's directory, and so are those of the task's own variables.
    const bool is_on_node =
        path.starts_with('/') ||
        (path.starts_with("${") && !(path.starts_with("${NOMAD_") && path.contains("_DIR}")));
    const bool is_system_path = !is_path_within(path, kMediaDirectory) &&
                                std::ranges::any_of(kPathsWithoutData, [&](const char* one) {
                                    return is_path_within(path, one);
                                });
    return is_on_node && !is_system_path && !path.ends_with(".sock") && !path.ends_with(".socket");
}

void add_mount_block(const Value& block, std::vector<EngineMount>& out) {
    const std::string type = text_at(block, {"type"});
    const bool is_read_only = flag_at(block, {"readonly"}) ||
                              text_at(block, {"readonly"}) == "true" ||
                              std::ranges::count(text_list_at(block, {"options"}), "ro") > 0;
    if (block.as_map() != nullptr && !is_read_only &&
        (type.empty() || type == "volume" || type == "bind")) {
        const std::string source = text_at(block, {"source"});
        out.push_back({source, text_at(block, {"target"}), type == "bind" || source.contains('/')});
    }
}

}  // namespace

bool is_path_within(std::string_view path, std::string_view directory) {
    const std::string_view parent = strings::trim_right(directory, "/");
    return !directory.empty() && path.starts_with(parent) &&
           (path.size() == parent.size() || path.at(parent.size()) == '/');
}

std::vector<EngineMount> writable_engine_mounts(const ValueMap& config) {
    std::vector<EngineMount> out;
    const bool has_driver = !text_at(config, {"volume_driver"}).empty();
    for (const std::string& volume : text_list_at(config, {"volumes"})) {
        const auto parts = strings::split(volume, ":");
        const bool is_read_only =
            parts.size() > 2 && std::ranges::count(strings::split(parts[2], ","), "ro") > 0;
        if (parts.size() > 1 && !is_read_only) {
            const bool is_path = !has_driver || volume.starts_with('/') || volume.starts_with('.');
            out.push_back({std::string(parts[0]), std::string(parts[1]), is_path});
        }
    }
    for (const char* key : {"mount", "mounts"}) {
        // A single block may be a map instead of a list.
        add_mount_block(value_or_null_at(config, {key}), out);
        for (const Value& block : list_at(config, {key})) {
            add_mount_block(block, out);
        }
    }
    std::erase_if(out, [](const EngineMount& one) {
        return one.is_path && !may_hold_data(one.source);
    });
    return out;
}

}  // namespace nl::server
