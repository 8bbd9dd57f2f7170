#include "drivers/oci/directory_volumes.h"

#include "drivers/artifacts/copy.h"
#include "drivers/files/task_paths.h"
#include "drivers/oci/new_volumes.h"
#include "drivers/outputs/output_files.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <ranges>

namespace nl::drivers {
namespace {

constexpr std::size_t kVolumeManifestBytesMax = 8 << 20;
/// No file of a project is larger, so a larger one has been changed and need not be read.
constexpr std::int64_t kComparedFileBytesMax = 100 << 20;
constexpr const char* kOtherContent = "other";
constexpr const char* kIncomingFile = ".nomad-lite-incoming";

Result<io::UniqueFd> open_in_volume(
    const std::string& directory, const std::string& path, int flags
) {
    NL_TRY(const int opened, open_beneath(directory, path, flags | O_NOFOLLOW, 0));
    return io::UniqueFd(opened);
}

std::string path_of_descriptor(const io::UniqueFd& file) {
    return fmt::format("/proc/self/fd/{}", file.get());
}

Result<VolumeManifest> read_task_manifest(const DirectoryVolume& directory) {
    const std::string path = directory.source + std::string(kVolumeManifestSuffix);
    NL_TRY(const io::UniqueFd file, open_in_volume(directory.task_dir, path, O_PATH));
    struct stat status{};
    if (::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "{} is not a regular file", path);
    }
    NL_TRY(const Bytes bytes, io::read_file(path_of_descriptor(file), kVolumeManifestBytesMax));
    return decode<VolumeManifest>(bytes);
}

bool have_same_attributes(const ManifestEntry& a, const ManifestEntry& b) {
    return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid;
}

class DirectoryUpdate {
public:
    DirectoryUpdate(const DirectoryVolume& directory, const VolumeManifest& manifest)
        : directory_(directory), manifest_(manifest) {}

    Result<void> set_all_attributes() const {
        for (const auto& [path, entry] : manifest_.entries) {
            if (!entry.is_absent) {
                NL_TRY_VOID(set_attributes(path, owned(entry)));
            }
        }
        return {};
    }

    /// May be repeated after a crash.
    Result<std::vector<std::string>> apply_changes(const Map<ManifestEntry>& base) const {
        // In reverse order, a directory's files are removed before it.
        for (const auto& [path, old] : base | std::views::reverse) {
            const auto now = manifest_.entries.find(path);
            if (now == manifest_.entries.end() ||
                (now->second.content == kDirectoryContent) != (old.content == kDirectoryContent)) {
                NL_TRY_VOID(remove_unchanged(path, old));
            }
        }
        std::vector<std::string> kept;
        for (const auto& [path, entry] : manifest_.entries) {
            const ManifestEntry old = base.contains(path) ? base.at(path) : ManifestEntry();
            if (entry.is_absent ||
                (entry.content == old.content && have_same_attributes(entry, old))) {
                continue;
            }
            NL_TRY(const std::string current, content_at(directory_.volume, path));
            if (current.empty() || (current == old.content && current != entry.content)) {
                NL_TRY_VOID(install(path, entry, old));
            } else if (current != entry.content) {
                kept.push_back(path);
            } else if (!have_same_attributes(entry, old)) {
                NL_TRY_VOID(set_attributes(path, owned(entry)));
            }
        }
        return kept;
    }

private:
    ManifestEntry owned(ManifestEntry entry) const {
        if (manifest_.is_for_container_user && directory_.user.uid != 0) {
            entry.uid = directory_.user.uid;
            entry.gid = directory_.user.gid;
        }
        return entry;
    }

    Result<void> set_attributes(const std::string& path, const ManifestEntry& entry) const {
        NL_TRY(
            const io::UniqueFd file, open_in_volume(directory_.volume, path, O_RDONLY | O_NONBLOCK)
        );
        // A job must not be able to create set-user-ID programs on the node.
        const unsigned allowed = entry.content == kDirectoryContent ? 03777U : 0777U;
        if ((::geteuid() == 0 &&
             ::fchown(file.get(), static_cast<uid_t>(entry.uid), static_cast<gid_t>(entry.gid)) != 0
            ) ||
            ::fchmod(file.get(), static_cast<mode_t>(entry.mode) & allowed) != 0) {
            return from_errno(path, errno);
        }
        return {};
    }

    Result<io::UniqueFd> open_parent(const std::string& path) const {
        const std::size_t slash = path.rfind('/');
        return open_in_volume(
            directory_.volume,
            slash == std::string::npos ? "." : path.substr(0, slash),
            O_RDONLY | O_DIRECTORY
        );
    }

    Result<void> remove_unchanged(const std::string& path, const ManifestEntry& old) const {
        NL_TRY(const std::string current, content_at(directory_.volume, path));
        if (current.empty() || current != old.content || path == ".") {
            return {};
        }
        NL_TRY(const io::UniqueFd parent, open_parent(path));
        const std::string name = path.substr(path.rfind('/') + 1);
        const int flags = current == kDirectoryContent ? AT_REMOVEDIR : 0;
        if (::unlinkat(parent.get(), name.c_str(), flags) != 0 && errno != ENOTEMPTY) {
            return from_errno(path, errno);
        }
        return {};
    }

    Result<void> install(
        const std::string& path, const ManifestEntry& entry, const ManifestEntry& old
    ) const {
        ManifestEntry wanted = owned(entry);
        const auto uid = static_cast<std::int64_t>(wanted.uid);
        const auto gid = static_cast<std::int64_t>(wanted.gid);
        if (entry.content == kDirectoryContent) {
            NL_TRY_VOID(make_parents(directory_.volume, path + "/.", uid, gid));
            return set_attributes(path, wanted);
        }
        NL_TRY_VOID(make_parents(directory_.volume, path, uid, gid));
        NL_TRY(const io::UniqueFd parent, open_parent(path));
        const std::size_t start = path.rfind('/') + 1;
        const std::string name = path.substr(start);
        // An edit keeps the owner and the mode that a container has given the file.
        if (struct stat status{};
            have_same_attributes(entry, old) &&
            ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0) {
            wanted.mode = status.st_mode;
            wanted.uid = status.st_uid;
            wanted.gid = status.st_gid;
        }
        const std::string incoming = path.substr(0, start) + kIncomingFile;
        NL_TRY(
            const io::UniqueFd source,
            open_in_volume(directory_.task_dir, directory_.source + "/" + path, O_PATH)
        );
        NL_TRY_VOID(put_file(source, directory_.volume, incoming, ExtractOptions()));
        NL_TRY(
            const io::UniqueFd copy,
            open_in_volume(directory_.volume, incoming, O_RDONLY | O_NONBLOCK)
        );
        NL_TRY_VOID(set_attributes(incoming, wanted));
        if (::fsync(copy.get()) != 0 ||
            ::renameat(parent.get(), kIncomingFile, parent.get(), name.c_str()) != 0) {
            return from_errno(path, errno);
        }
        return {};
    }

    const DirectoryVolume& directory_;
    const VolumeManifest& manifest_;
};

}  // namespace

Result<std::string> content_at(const std::string& directory, const std::string& path) {
    const auto file = open_in_volume(directory, path, O_PATH);
    struct stat status{};
    if (!file || ::fstat(file->get(), &status) != 0) {
        return std::string(!file && file.error().code == ErrorCode::NotFound ? "" : kOtherContent);
    }
    if (S_ISDIR(status.st_mode)) {
        return std::string(kDirectoryContent);
    }
    if (!S_ISREG(status.st_mode) || status.st_size > kComparedFileBytesMax) {
        return std::string(kOtherContent);
    }
    return sha256_of_file(path_of_descriptor(*file));
}

std::int64_t count_volume_entries(const std::string& directory) {
    std::int64_t count = 1;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator at(directory, error);
         !error && at != std::filesystem::end(at) && count <= kManifestEntriesMax;
         at.increment(error)) {
        ++count;
    }
    return count;
}

Result<std::vector<std::string>> update_directory_volume(const DirectoryVolume& directory) {
    const auto read = read_task_manifest(directory);
    if (!read && read.error().code != ErrorCode::NotFound) {
        return std::unexpected(read.error());
    }
    const VolumeManifest manifest = read.value_or(VolumeManifest());
    const DirectoryUpdate update(directory, manifest);
    const Bytes recorded = io::read_file(directory.record).value_or("");
    const Bytes record = encode(VolumeManifest{.entries = manifest.entries});
    std::vector<std::string> kept;
    if (volume_needs_files(directory.volume)) {
        NL_TRY_VOID(populate_volume(
            directory.volume,
            directory.task_dir,
            directory.source,
            directory.user,
            [&] { return update.set_all_attributes(); }
        ));
    } else if (read && recorded != record) {
        const auto last = decode<VolumeManifest>(recorded);
        NL_TRY(
            kept,
            update.apply_changes(last && !recorded.empty() ? last->entries : manifest.previous)
        );
        NL_TRY(const io::UniqueFd root, open_in_volume(directory.volume, ".", O_RDONLY));
        if (::syncfs(root.get()) != 0) {
            return from_errno("sync " + directory.volume, errno);
        }
    }
    if (read && recorded != record) {
        const std::string parent = directory.record.substr(0, directory.record.rfind('/'));
        NL_TRY_VOID(io::make_directories(parent, 0700));
        NL_TRY_VOID(io::write_file_atomic(directory.record, record));
    }
    return kept;
}

}  // namespace nl::drivers
