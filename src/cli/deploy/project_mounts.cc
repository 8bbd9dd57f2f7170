#include "cli/deploy/project_mounts.h"

#include "base/strings.h"
#include "cli/deploy/image_packer.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/provenance.h"
#include "detect/label.h"
#include "io/files.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// Every allocation downloads these files, so they must be few.
constexpr std::int64_t kVolumeFileBytesMax = 100 << 20;
constexpr std::size_t kVolumeEntriesMax = 4000;

/// Returns the paths on the node that the job's containers mount.
std::vector<std::string> bind_sources(Doc job) {
    std::vector<std::string> out;
    for (const Doc task : tasks_of_job(job)) {
        for (const Doc bind : task["Config"]["volumes"].list()) {
            const std::string text = bind.text();
            out.push_back(text.substr(0, text.find(':')));
        }
        for (const Doc mount : task["Config"]["mount"].list()) {
            if (mount["type"].text() == "bind") {
                out.push_back(mount["source"].text());
            }
        }
    }
    return out;
}

/// Fails unless the whole directory can be uploaded. A missing directory counts as empty.
Result<std::vector<ProjectEntry>> list_volume_files(
    const std::string& directory, const std::string& path
) {
    const std::string absolute = directory + "/" + path;
    std::error_code error;
    if (std::filesystem::weakly_canonical(absolute, error) != absolute) {
        return failure("it is reached through a symlink");
    }
    std::vector<ProjectEntry> out{{path, ProjectEntry::Kind::Directory}};
    if (!io::exists(absolute)) {
        return out;
    }
    const auto listing = list_project_files(directory, path, IgnoreRules());
    if (!listing || listing->has_secrets) {
        return failure("it has files that may be secret or cannot be read");
    }
    std::int64_t bytes = 0;
    for (const ProjectEntry& entry : listing->entries) {
        if (entry.kind == ProjectEntry::Kind::Link) {
            return failure("{} is a symlink", entry.path);
        }
        bytes += entry.size;
        out.push_back(entry);
    }
    if (bytes > kVolumeFileBytesMax || out.size() > kVolumeEntriesMax) {
        return failure(
            "it has more than {} or {} entries",
            format_rounded_size(kVolumeFileBytesMax),
            kVolumeEntriesMax
        );
    }
    return out;
}

/// Maps the directories of the project that populate volumes to their images.
StringMap volume_file_images(Doc job) {
    StringMap out;
    for (const Doc task : tasks_of_job(job)) {
        // A map in a driver's configuration is a list of maps if it was written as a block.
        const Doc option = task["Config"]["populate_volumes"];
        for (const auto& [target, local] : (option.list().empty() ? option : option.at(0)).map()) {
            const std::string place = Doc(local).text();
            for (const Doc artifact : task["Artifacts"].list()) {
                const std::string source = artifact["GetterSource"].text();
                const std::string prefix =
                    strings::clean_path(artifact["RelativeDest"].text()) + "/";
                if (source.starts_with(api::kImageSource) && place.starts_with(prefix)) {
                    out[place.substr(prefix.size())] = source.substr(api::kImageSource.size());
                }
            }
        }
    }
    return out;
}

}  // namespace

compose::DirectoryUse inspect_mounted_directory(
    const std::string& directory, const std::string& path, const std::string& volume, Doc registered
) {
    if (std::ranges::count(bind_sources(registered), directory + "/" + path) > 0) {
        return {.obstacle = "the registered job keeps its data there"};
    }
    const auto files = list_volume_files(directory, path);
    compose::DirectoryUse out{.obstacle = files ? "" : files.error().message};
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
    for (const std::string& source : bind_sources(job)) {
        if (source == directory || source.starts_with(directory + "/")) {
            return failure(
                "the job mounts .{}, but the pushed files are deleted after the deployment: use a "
                "named volume or an absolute path for data, and copy other files into the image",
                source.substr(directory.size())
            );
        }
    }
    return {};
}

Result<StringMap> pack_volume_files(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& name,
    Doc job,
    Doc registered,
    StringMap& placeholders
) {
    const agent::ImageClient client = image_client(api);
    StringMap running = volume_file_images(registered);
    StringMap out;
    for (const auto& [path, placeholder] : volume_file_images(job)) {
        const auto entry =
            std::ranges::find(placeholders, placeholder, &StringMap::value_type::second);
        if (entry == placeholders.end()) {
            continue;
        }
        const std::string variable = placeholders.extract(entry).key();
        const std::string& before = running[path];
        const auto files = list_volume_files(directory, path);
        // The volume has its files already, so the state of the local directory does not matter.
        if (!before.empty() && (!files || files->size() == 1 || context.on("no-build"))) {
            out[variable] = before;
            continue;
        }
        if (!files) {
            return failure(
                "cannot populate a volume from {}, because {}", path, files.error().message
            );
        }
        const std::string repository = detect::as_label(name + "-" + path);
        NL_TRY(const SentImage sent, pack_and_send(directory, *files, false, repository, client));
        out[variable] = api::ImageRef{client.namespace_, repository, sent.manifest.digest}.str();
        if (!before.empty() && before != out[variable]) {
            context.ui().warn(fmt::format(
                "{} has changed, but its volume keeps the files that it has. If every version "
                "should bring these files, mount the directory with :ro and generate the job file "
                "again.",
                path
            ));
        }
    }
    return out;
}

}  // namespace nl::cli
