#include "compose/services/project_volumes.h"

#include "base/bytes.h"
#include "base/letters.h"
#include "base/strings.h"
#include "model/anonymous_volumes.h"

#include <algorithm>

namespace nl::compose {
namespace {

/// A larger directory is probably the data of an earlier `docker compose up`.
constexpr std::size_t kVolumeFilesMax = 1000;
constexpr std::size_t kLabelPathBytesMax = 40;

/// The project's directory is "".
bool is_at_or_below(const std::string& path, const std::string& directory) {
    return directory.empty() ? !path.starts_with('/') && !path.starts_with("..")
                             : path == directory || path.starts_with(directory + "/");
}

/// Different paths get different labels, such as "dir-var-data" for the directory var/data.
std::string path_label(std::string_view kind, const std::string& path) {
    const auto is_plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
    std::string label = lower_case(path.substr(0, kLabelPathBytesMax));
    std::ranges::replace_if(label, std::not_fn(is_plain), '-');
    const bool is_unique =
        path.size() <= kLabelPathBytesMax &&
        std::ranges::all_of(path, [&](char c) { return is_plain(c) || c == '/'; });
    return is_unique ? fmt::format("{}-{}", kind, label)
                     : fmt::format("{}-{}-{:08x}", kind, label, crc32c(path));
}

bool holds_build_context(const Draft& draft, const std::string& path) {
    return std::ranges::any_of(
        draft.project.root.find("services")->items,
        [&](const Node& service) {
            const Node* build = service.find("build");
            return build != nullptr &&
                   is_at_or_below(draft.path(*build, build->text_at("context")), path);
        }
    );
}

/// Returns why the project's own mounts rule out a volume; empty if they do not.
std::string conflict_of_mounts(
    const Draft& draft, const std::string& path, const std::vector<BindUse>& uses, bool has_files
) {
    if (holds_build_context(draft, path)) {
        return "it contains source code that is built";
    }
    std::set<const Node*> services;
    const std::string own = absolute(draft.world, path);
    for (const BindUse& use : uses) {
        const std::string other = absolute(draft.world, use.path);
        if (use.path == path) {
            services.insert(use.service);
        } else if (is_at_or_below(other, draft.world.working_directory) &&
                   (is_at_or_below(other, own) || is_at_or_below(own, other))) {
            return fmt::format("it overlaps with the mount of {}", other);
        }
    }
    // The files would belong to the user of whichever container starts first.
    return services.size() > 1 && has_files ? "several services share it" : "";
}

}  // namespace

std::string anonymous_volume_label(const std::string& service, const std::string& target) {
    return path_label(strings::trim_right(model::kAnonymousVolumeLabel, "-"), service + target);
}

bool is_mounted_writable(const std::string& path, const std::vector<BindUse>& uses) {
    return std::ranges::any_of(uses, [&](const BindUse& use) {
        return use.path == path && !use.read_only;
    });
}

std::optional<std::string> volume_for_file(
    Draft& draft, const Node& mount, const std::string& path
) {
    std::string label = path_label("file", path);
    const Node* named = draft.project.root.find("volumes");
    if (named != nullptr && named->find(label) != nullptr) {
        draft.note(
            mount,
            "{} does not become a volume, because the project already has a volume {}",
            path,
            label
        );
        return std::nullopt;
    }
    draft.note(
        mount,
        "{} becomes the volume {}_{}, which follows the project's file until a container changes "
        "it; mount it with :ro if no container writes to it",
        path,
        draft.project.name,
        label
    );
    return label;
}

std::optional<ProjectVolume> volume_for_directory(
    Draft& draft, const Node& mount, const std::string& path, const std::vector<BindUse>& uses
) {
    if (draft.deployment == nullptr || !is_mounted_writable(path, uses) || path.empty() ||
        !is_at_or_below(path, "")) {
        return std::nullopt;
    }
    const PathKind kind = draft.world.inspect(path);
    if (kind != PathKind::Directory && kind != PathKind::Nothing) {
        return std::nullopt;
    }
    const auto files = kind == PathKind::Directory ? draft.world.files_below(path, kVolumeFilesMax)
                                                   : std::vector<std::string>();
    // Files that only keep a directory in git would make a database refuse to initialize it.
    ProjectVolume volume{
        path_label("dir", path),
        files && std::ranges::any_of(
                     *files,
                     [](const std::string& name) {
                         return name != ".gitkeep" && name != ".keep" && name != ".gitignore";
                     }
                 )
    };
    const Node* named = draft.project.root.find("volumes");
    const std::string source = draft.project.name + "_" + volume.label;
    const auto& inspect = draft.deployment->inspect_directory;
    DirectoryUse use = inspect ? inspect(path, source) : DirectoryUse();
    std::string obstacle = conflict_of_mounts(draft, path, uses, volume.has_files);
    if (named != nullptr && named->find(volume.label) != nullptr) {
        obstacle = fmt::format("the project already has a volume {}", volume.label);
        use.has_volume = false;
    } else if (!files) {
        obstacle = fmt::format("it has special, unreadable or more than {} files", kVolumeFilesMax);
    } else if (obstacle.empty()) {
        obstacle = use.obstacle;
    }
    if (use.has_volume) {
        // The job stays with its data, whatever has happened to the local directory.
        volume.has_files = use.has_files || (volume.has_files && obstacle.empty());
    } else if (!obstacle.empty()) {
        draft.note(mount, "{} does not become a volume, because {}", path, obstacle);
        return std::nullopt;
    }
    draft.note(
        mount,
        "{} becomes the volume {}{}",
        path,
        source,
        volume.has_files ? ", which receives the directory's files and your later edits; mount it "
                           "with :ro if no container writes to it"
                         : ""
    );
    return volume;
}

}  // namespace nl::compose
