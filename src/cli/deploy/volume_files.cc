#include "cli/deploy/volume_files.h"

#include "base/bytes.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/image_packer.h"
#include "cli/deploy/job_images.h"
#include "cli/deploy/provenance.h"
#include "crypto/hash.h"
#include "detect/label.h"
#include "drivers/oci/directory_volumes.h"
#include "io/files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

namespace nl::cli {
namespace {

using drivers::ManifestEntry;
using drivers::VolumeManifest;

/// Every allocation downloads these files, so they must be few.
constexpr std::int64_t kVolumeFileBytesMax = 100 << 20;
/// The label of the image that repeats the manifest, which saves a download of the files.
constexpr const char* kManifestLabel = "nomad-lite.manifest";

std::string content_of_entry(const Map<ManifestEntry>& entries, const std::string& path) {
    return entries.contains(path) ? entries.at(path).content : "";
}

/// Returns the paths below `root` that git tracks or would track, and their directories.
std::set<std::string> paths_in_git(const std::string& root) {
    const std::string listed =
        git_output(root, {"ls-files", "-z", "--cached", "--others", "--exclude-standard"});
    std::set<std::string> out;
    for (std::string_view path : strings::split(listed, std::string_view("\0", 1))) {
        for (; !path.empty(); path = path.substr(0, path.contains('/') ? path.rfind('/') : 0)) {
            out.emplace(path);
        }
    }
    return out;
}

/// `entries` are relative to `directory`, and start with the volume's own.
Result<VolumeManifest> describe_directory(
    const std::string& directory, const std::vector<ProjectEntry>& entries, bool is_push
) {
    const std::string root = directory + "/" + entries.front().path;
    const std::set<std::string> in_git = paths_in_git(root);
    VolumeManifest out{
        .checkout = fmt::format("{:08x}", crc32c(directory)), .is_for_container_user = true
    };
    for (const ProjectEntry& entry : entries) {
        const std::string file = directory + "/" + entry.path;
        const std::string path = file == root ? "." : file.substr(root.size() + 1);
        const bool is_directory = entry.kind == ProjectEntry::Kind::Directory;
        ManifestEntry& described = out.entries[path];
        described.mode = is_directory || entry.is_program ? 0755 : 0644;
        described.is_tracked = is_push || in_git.contains(path);
        NL_TRY(described.content, drivers::content_at(root, path));
        // The owners and modes in a hook's checkout are an accident of the git server.
        if (struct stat status{}; !is_push && ::lstat(file.c_str(), &status) == 0) {
            described.mode = status.st_mode & 07777U;
            described.uid = status.st_uid;
            described.gid = status.st_gid;
            out.is_for_container_user = out.is_for_container_user && status.st_uid == ::geteuid();
        }
    }
    return out;
}

Result<VolumeManifest> manifest_of_image(
    Api& api, const std::string& image, const std::string& path
) {
    NL_TRY(const Value config, read_image_config(api, image));
    if (const Doc label = Doc(config)["config"]["Labels"][kManifestLabel]; !label.is_null()) {
        NL_TRY(const Bytes bytes, hex_decode(label.text()));
        return decode<VolumeManifest>(bytes);
    }
    // Earlier releases uploaded only the files.
    NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
    NL_TRY(const agent::ManifestResponse stored, read_image_manifest(api, image));
    NL_TRY_VOID(extract_image(image_client(api), stored, scratch.path(), "files"));
    const std::string files = std::filesystem::canonical(scratch.path()).string() + "/files";
    NL_TRY(const auto entries, list_volume_files(files, path));
    NL_TRY(VolumeManifest out, describe_directory(files, entries, true));
    for (auto& entry : out.entries) {
        entry.second.is_tracked = false;
    }
    return out;
}

bool has_only_placeholders(const std::vector<ProjectEntry>& entries) {
    return std::ranges::all_of(entries, [](const ProjectEntry& entry) {
        const std::string name = entry.path.substr(entry.path.rfind('/') + 1);
        return entry.kind == ProjectEntry::Kind::Directory || name == ".gitkeep" ||
               name == ".keep" || name == ".gitignore";
    });
}

std::unexpected<Error> changed_on_both_sides(
    const std::string& job,
    const std::string& task,
    const std::string& local,
    const std::string& target
) {
    return failure(
        "{0} has changed in the project, but a container has changed its copy too. Undo the local "
        "change, or make both the same with one of these commands:\n"
        "    nomad-lite alloc exec -t=false -job -task {1} {2} cat {3} > {4}\n"
        "    nomad-lite alloc exec -t=false -job -task {1} {2} tee {3} < {4}",
        local,
        task,
        job,
        shell_word(target),
        shell_word(local)
    );
}

/// Returns the `Contents` of `paths` and the number of `Entries`; null if the volume does not
/// exist.
Result<Value> read_volume_contents(
    Api& api, const std::string& job, const std::string& volume, const std::set<std::string>& paths
) {
    NL_TRY(
        const Value answers,
        ask_engines(
            api,
            job,
            {{"Volumes", Value::List(1, Value(volume))},
             {"Files", Value::Map{{volume, Value::List(paths.begin(), paths.end())}}}}
        )
    );
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        if (!node["Files"][volume].is_null()) {
            return node["Files"][volume].value();
        }
    }
    if (!answers.is_null() && Doc(answers)["HostVolumes"].list().empty()) {
        return Value();
    }
    return failure(
        "cannot apply the changed files to the volume {}, because its node is not ready or runs "
        "an earlier release; -no-build deploys without them",
        volume
    );
}

/// Decides which changes of a local directory its volume receives.
class DirectoryMerge {
public:
    DirectoryMerge(VolumeManifest local, VolumeManifest last, bool is_in_git)
        : local_(std::move(local)), last_(std::move(last)), is_in_git_(is_in_git) {
        for (auto& [path, entry] : local_.entries) {
            const auto old = last_.entries.find(path);
            if (old == last_.entries.end()) {
                changed_.insert(path);
                continue;
            }
            // Each checkout has its own owner and umask.
            constexpr std::uint64_t kOwnerExecute = 0100;
            if (!is_same_checkout()) {
                entry.uid = old->second.uid;
                entry.gid = old->second.gid;
                if (((entry.mode ^ old->second.mode) & kOwnerExecute) == 0) {
                    entry.mode = old->second.mode;
                }
            }
            if (entry.content != old->second.content || entry.mode != old->second.mode ||
                entry.uid != old->second.uid || entry.gid != old->second.gid) {
                changed_.insert(path);
            }
        }
        for (const auto& [path, old] : last_.entries) {
            // Another checkout never had the data that is not committed.
            if (!local_.entries.contains(path) && !old.is_absent &&
                (old.is_tracked || is_same_checkout())) {
                changed_.insert(path);
            }
        }
    }

    const std::set<std::string>& changed() const { return changed_; }

    std::set<std::string> all_paths() const {
        std::set<std::string> out = changed_;
        for (const auto& entry : last_.entries) {
            out.insert(entry.first);
        }
        return out;
    }

    /// Files that git ignores in a volume that containers write to are the data of a local copy of
    /// the application, and must not reach the deployed one. Returns the first of those left out.
    std::string leave_out_local_data(Doc volume) {
        const bool is_pristine =
            volume["Entries"].integer() == std::ssize(last_.entries) &&
            std::ranges::all_of(last_.entries, [&](const auto& entry) {
                return volume["Contents"][entry.first].text() == entry.second.content;
            });
        std::string first;
        std::erase_if(changed_, [&](const std::string& path) {
            const auto& entries = local_.entries.contains(path) ? local_.entries : last_.entries;
            const bool is_data = is_in_git_ && !is_pristine && !entries.at(path).is_tracked;
            first = is_data && first.empty() ? path : first;
            return is_data;
        });
        return first;
    }

    /// Returns a changed path that a container has changed in another way; empty if there is none.
    std::string first_conflict(Doc volume) const {
        for (const std::string& path : changed_) {
            const std::string current = volume["Contents"][path].text();
            // The last version may not have started.
            if (!current.empty() && current != content_of_entry(local_.entries, path) &&
                current != content_of_entry(last_.entries, path) &&
                current != content_of_entry(last_.previous, path)) {
                return path;
            }
        }
        return "";
    }

    VolumeManifest merged() const {
        VolumeManifest out{
            .entries = last_.entries,
            .previous = last_.entries,
            .checkout = local_.checkout,
            .is_for_container_user =
                last_.entries.empty() ? local_.is_for_container_user : last_.is_for_container_user
        };
        for (auto& [path, entry] : out.entries) {
            entry.is_absent = content_of_entry(local_.entries, path) != entry.content;
        }
        for (const std::string& path : changed_) {
            out.entries.erase(path);
            if (local_.entries.contains(path)) {
                out.entries[path] = local_.entries.at(path);
            }
        }
        return out;
    }

private:
    bool is_same_checkout() const { return local_.checkout == last_.checkout; }

    VolumeManifest local_;
    VolumeManifest last_;
    bool is_in_git_;
    std::set<std::string> changed_;
};

class VolumePacker {
public:
    VolumePacker(const Context& context, Api& api, const std::string& directory, std::string job)
        : context_(context), api_(api), directory_(directory), job_(std::move(job)) {}

    /// Returns the image of the directory `path`. `before` is the registered job's, or empty.
    Result<std::string> pack(
        const std::string& path, const PopulatedDirectory& use, const std::string& before
    ) const {
        const auto files = list_volume_files(directory_, path);
        if (!files && before.empty()) {
            return failure(
                "cannot populate a volume from {}, because {}", path, files.error().message
            );
        }
        if (!files) {
            context_.ui().warn(fmt::format(
                "Changes in {} do not reach its volume, because {}.", path, files.error().message
            ));
        }
        if (!before.empty() &&
            (!files || has_only_placeholders(*files) || context_.on("no-build"))) {
            return before;
        }
        NL_TRY(VolumeManifest local, describe_directory(directory_, *files, is_git_push(context_)));
        NL_TRY_OR(
            VolumeManifest last,
            before.empty() ? VolumeManifest() : manifest_of_image(api_, before, path),
            "cannot compare {} with the deployed files",
            path
        );
        const bool is_in_git = !git_output(directory_, {"rev-parse", "--git-dir"}).empty();
        DirectoryMerge merge(local, std::move(last), is_in_git);
        if (merge.changed().empty()) {
            return before;
        }
        const auto volume = read_volume_contents(api_, job_, use.volume, merge.all_paths());
        // An empty volume takes all files, and so does a new one that cannot be read.
        if (volume ? Doc(*volume)["Entries"].integer() <= 1
                   : before.empty() && !is_temporary(volume.error())) {
            return upload(path, *files, local);
        }
        NL_TRY_VOID(volume);
        if (const std::string data = merge.leave_out_local_data(*volume); !data.empty()) {
            context_.ui().warn(fmt::format(
                "Containers write to the volume of {0}, so it does not receive changes of files "
                "that git ignores, such as {0}/{1}.",
                path,
                data
            ));
        }
        if (const std::string both = merge.first_conflict(*volume); !both.empty()) {
            return changed_on_both_sides(
                job_, use.task, path + "/" + both, use.target + "/" + both
            );
        }
        return merge.changed().empty() && !before.empty() ? before
                                                          : upload(path, *files, merge.merged());
    }

    /// A file's volume follows the project only until a container changes it.
    Result<void> check_file_volumes(Doc job, Doc registered) const {
        std::set<std::string> deployed;
        for (const Doc task : tasks_of_job(registered)) {
            for (const Doc file : task["Templates"].list()) {
                deployed.insert(file["DestPath"].text() + file["EmbeddedTmpl"].text());
            }
        }
        for (const Doc group : job["TaskGroups"].list()) {
            for (const Doc task : group["Tasks"].list()) {
                for (const Doc file : task["Templates"].list()) {
                    if (!deployed.empty() &&
                        !deployed.contains(file["DestPath"].text() + file["EmbeddedTmpl"].text())) {
                        NL_TRY_VOID(check_file_volume(group, task, file));
                    }
                }
            }
        }
        return {};
    }

private:
    Result<void> check_file_volume(Doc group, Doc task, Doc file) const {
        const std::string place = file["DestPath"].text();
        const Value::Map& populated = driver_map_option(task, "populate_volumes");
        for (const Doc mount : task["VolumeMounts"].list()) {
            const std::string target = mount["Destination"].text();
            if (!populated.contains(target) || Doc(populated.at(target)).text() != place) {
                continue;
            }
            const std::string volume = group["Volumes"][mount["Volume"].text()]["Source"].text();
            // A node that cannot be asked follows the same rule.
            NL_TRY(
                const Value found,
                or_empty_if_rejected(read_volume_contents(api_, job_, volume, {"file", "original"}))
            );
            const Doc contents = Doc(found)["Contents"];
            const std::string wanted = hex_encode(crypto::sha256(file["EmbeddedTmpl"].text()));
            const std::set<std::string> versions{
                contents["file"].text(), contents["original"].text(), wanted
            };
            if (versions.size() == 3 && !versions.contains("")) {
                return changed_on_both_sides(
                    job_, task["Name"].text(), place.substr(place.find('/') + 1), target
                );
            }
        }
        return {};
    }

    Result<std::string> upload(
        const std::string& path, std::vector<ProjectEntry> entries, const VolumeManifest& manifest
    ) const {
        std::erase_if(entries, [&](const ProjectEntry& entry) {
            const auto listed =
                manifest.entries.find(entry.path.substr(std::min(entry.path.size(), path.size() + 1)
                ));
            return entry.path != path &&
                   (listed == manifest.entries.end() || listed->second.is_absent);
        });
        NL_TRY(const ScratchDirectory scratch, ScratchDirectory::make());
        NL_TRY_VOID(io::make_directories(scratch.path() + "/" + path));
        NL_TRY_VOID(copy_entries(directory_, entries, scratch.path()));
        const Bytes bytes = encode(manifest);
        const std::string file = path + std::string(drivers::kVolumeManifestSuffix);
        NL_TRY_VOID(io::write_file_atomic(scratch.path() + "/" + file, bytes));
        entries.push_back({file, ProjectEntry::Kind::File, std::ssize(bytes)});
        const agent::ImageClient client = image_client(api_);
        const std::string repository = detect::as_label(job_ + "-" + path);
        NL_TRY(
            const SentImage sent,
            pack_and_send(
                scratch.path(),
                entries,
                false,
                repository,
                client,
                {{kManifestLabel, hex_encode(bytes)}}
            )
        );
        return api::ImageRef{client.namespace_, repository, sent.manifest.digest}.str();
    }

    const Context& context_;
    Api& api_;
    const std::string& directory_;
    std::string job_;
};

}  // namespace

Result<std::vector<ProjectEntry>> list_volume_files(
    const std::string& directory, const std::string& path
) {
    namespace fs = std::filesystem;
    const std::string absolute = directory + "/" + path;
    std::error_code error;
    if (fs::weakly_canonical(absolute, error) != absolute) {
        return failure("it is reached through a symlink");
    }
    std::vector<ProjectEntry> out{{path, ProjectEntry::Kind::Directory}};
    if (!io::exists(absolute)) {
        return out;
    }
    std::int64_t bytes = 0;
    for (fs::recursive_directory_iterator at(absolute, error); !error && at != fs::end(at);
         at.increment(error)) {
        ProjectEntry& entry = out.emplace_back();
        entry.path = at->path().string().substr(directory.size() + 1);
        struct stat status{};
        if (::lstat(at->path().c_str(), &status) != 0 ||
            (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode))) {
            return failure("{} is a symlink or a special file", entry.path);
        }
        if (S_ISDIR(status.st_mode)) {
            entry.kind = ProjectEntry::Kind::Directory;
        } else {
            entry.size = status.st_size;
            entry.is_program = (status.st_mode & S_IXUSR) != 0;
            bytes += entry.size;
        }
        if (bytes > kVolumeFileBytesMax || std::ssize(out) > drivers::kManifestEntriesMax) {
            return failure(
                "it has more than {} or {} entries",
                format_rounded_size(kVolumeFileBytesMax),
                drivers::kManifestEntriesMax
            );
        }
    }
    // Anyone who can read the job can read the uploaded files.
    const auto checked = list_project_files(directory, path, IgnoreRules());
    if (error || !checked || checked->has_secrets) {
        return failure("it has files that may be secret or cannot be read");
    }
    std::ranges::sort(out, {}, &ProjectEntry::path);
    return out;
}

Map<PopulatedDirectory> populated_directories(Doc job) {
    Map<PopulatedDirectory> out;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            const Value::Map& populated = driver_map_option(task, "populate_volumes");
            for (const Doc mount : task["VolumeMounts"].list()) {
                const std::string target = mount["Destination"].text();
                const std::string place =
                    populated.contains(target) ? Doc(populated.at(target)).text() : "";
                for (const Doc artifact : task["Artifacts"].list()) {
                    const std::string source = artifact["GetterSource"].text();
                    const std::string prefix =
                        strings::clean_path(artifact["RelativeDest"].text()) + "/";
                    if (source.starts_with(api::kImageSource) && place.starts_with(prefix)) {
                        out[place.substr(prefix.size())] = {
                            source.substr(api::kImageSource.size()),
                            group["Volumes"][mount["Volume"].text()]["Source"].text(),
                            task["Name"].text(),
                            target
                        };
                    }
                }
            }
        }
    }
    return out;
}

StringMap take_directory_variables(Doc job, StringMap& placeholders) {
    StringMap out;
    for (const auto& [path, use] : populated_directories(job)) {
        const auto entry =
            std::ranges::find(placeholders, use.image, &StringMap::value_type::second);
        if (entry != placeholders.end()) {
            out[path] = placeholders.extract(entry).key();
        }
    }
    return out;
}

Result<StringMap> pack_volume_files(
    const Context& context,
    Api& api,
    const std::string& directory,
    Doc job,
    Doc registered,
    const StringMap& variables
) {
    const VolumePacker packer(context, api, directory, job["ID"].text());
    if (!context.on("no-build")) {
        NL_TRY_VOID(packer.check_file_volumes(job, registered));
    }
    Map<PopulatedDirectory> running = populated_directories(registered);
    StringMap out;
    for (const auto& [path, use] : populated_directories(job)) {
        if (variables.contains(path) && context.on("dry-run")) {
            out[variables.at(path)] = running[path].image.empty() ? use.image : running[path].image;
        } else if (variables.contains(path)) {
            NL_TRY(out[variables.at(path)], packer.pack(path, use, running[path].image));
        }
    }
    return out;
}

}  // namespace nl::cli
