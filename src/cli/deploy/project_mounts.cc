#include "cli/deploy/project_mounts.h"

#include "cli/deploy/engine_query.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/volume_files.h"
#include "drivers/oci/directory_volumes.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

bool job_mounts(Doc job, const std::string& path) {
    return std::ranges::count(configured_mounts(job), path, &ConfiguredMount::source) > 0;
}

bool path_has_files(const std::string& path) {
    std::error_code error;
    // A directory that cannot be read is probably that of a database.
    return io::exists(path) && (!std::filesystem::is_empty(path, error) || error);
}

/// Returns a file of the local path that the mounted one lacks or has with other contents.
std::string first_unmounted_file(const compose::NodePath& mounted) {
    const auto differs =
        [&](const std::string& base, const std::string& other, const std::string& path) {
            return drivers::content_at(base, path).value_or("") !=
                   drivers::content_at(other, path).value_or("");
        };
    if (std::error_code error; !std::filesystem::is_directory(mounted.local, error)) {
        return io::read_file(mounted.local).value_or("") == io::read_file(mounted.path).value_or("")
                   ? ""
                   : mounted.local;
    }
    const auto listing = list_project_files(mounted.local, "", IgnoreRules());
    for (const ProjectEntry& entry : listing ? listing->entries : std::vector<ProjectEntry>()) {
        if (entry.kind == ProjectEntry::Kind::File && entry.size > 0 &&
            differs(mounted.local, mounted.path, entry.path)) {
            return mounted.local + "/" + entry.path;
        }
    }
    return "";
}

}  // namespace

compose::DirectoryUse inspect_mounted_directory(
    const std::string& directory,
    const std::string& mounted_checkout,
    const std::string& path,
    const std::string& volume,
    Doc registered
) {
    if (job_mounts(
            registered, (mounted_checkout.empty() ? directory : mounted_checkout) + "/" + path
        )) {
        return {.obstacle = "the registered job keeps its data there"};
    }
    const auto files = list_volume_files(directory, path);
    compose::DirectoryUse out{
        .has_files = populated_directories(registered).contains(path),
        .obstacle = files ? "" : files.error().message
    };
    for (const Doc group : registered["TaskGroups"].list()) {
        for (const auto& [label, request] : group["Volumes"].map()) {
            out.has_volume = out.has_volume || Doc(request)["Source"].text() == volume;
        }
    }
    return out;
}

Result<void> check_mounts_outlive_push(
    const Context& context, const std::string& directory, Doc job
) {
    // Other hooks may deploy from a permanent checkout.
    std::error_code error;
    const std::string temporary =
        std::filesystem::canonical(std::filesystem::temp_directory_path(error), error).string();
    if (!is_git_push(context) || !directory.starts_with(temporary + "/")) {
        return {};
    }
    for (const ConfiguredMount& mount : configured_mounts(job)) {
        if (mount.source == directory || mount.source.starts_with(directory + "/")) {
            return failure(
                "the job mounts .{}, but the pushed files are deleted after the deployment: use a "
                "named volume or an absolute path for data, and copy other files into the image",
                mount.source.substr(directory.size())
            );
        }
    }
    return {};
}

Result<void> check_mounted_checkout(
    const Context& context, const std::vector<compose::NodePath>& paths
) {
    for (const compose::NodePath& mounted : paths) {
        if (mounted.local.empty() || mounted.local == mounted.path) {
            continue;
        }
        const std::string changed = path_has_files(mounted.local) && io::exists(mounted.path)
                                        ? first_unmounted_file(mounted)
                                        : "";
        if (!changed.empty()) {
            return failure(
                "the job mounts {}, so it would not get this checkout's {}: update that path, or "
                "deploy from its checkout",
                mounted.path,
                changed
            );
        }
        context.ui().warn(fmt::format(
            "The job keeps mounting {} on its node, and not this checkout's files.", mounted.path
        ));
    }
    return {};
}

Result<std::string> choose_node_for_paths(
    Api& api,
    const std::string& job,
    const std::vector<compose::NodePath>& paths,
    Doc registered,
    const std::string& current
) {
    std::vector<compose::NodePath> added = paths;
    std::erase_if(added, [&](const compose::NodePath& one) {
        const bool is_system_file =
            one.local.empty() && (!one.is_writable || one.path.ends_with(".sock"));
        return is_system_file || job_mounts(registered, one.path);
    });
    if (added.empty()) {
        return current;
    }
    Value::List wanted;
    for (const compose::NodePath& one : added) {
        wanted.emplace_back(one.path);
    }
    NL_TRY(const Value answers, ask_engines(api, job, {{"Paths", wanted}}));
    const Doc answered = Doc{answers}["Nodes"];
    std::vector<Doc> nodes(answered.list().begin(), answered.list().end());
    std::erase_if(nodes, [&](Doc node) {
        return !node["Error"].is_null() || (!current.empty() && node["NodeName"].text() != current);
    });
    const auto best = std::ranges::max_element(nodes, {}, [](Doc node) {
        return std::tuple(
            node["AllowsVolumes"].flag(),
            node["Paths"].list().size(),
            node["Containers"].list().size() + node["Volumes"].map().size()
        );
    });
    if (best == nodes.end()) {
        return current;
    }
    const bool is_allowed = (*best)["AllowsVolumes"].flag();
    for (const compose::NodePath& one : added) {
        if (!one.local.empty() && path_has_files(one.local) &&
            std::ranges::count((*best)["Paths"].list(), Value(one.path)) == 0) {
            return failure(
                "the job mounts {} from its node, but no node that allows host paths has it: {}",
                one.path,
                is_allowed ? "copy it to node " + (*best)["NodeName"].text() +
                                 ", or allow host paths on the node that has it"
                           : "run nomad-lite cluster settings set docker.volumes=true"
            );
        }
    }
    return is_allowed ? (*best)["NodeName"].text() : current;
}

}  // namespace nl::cli
