#pragma once
// A volume that follows a directory of a project. A manifest next to the task's copy of that
// directory records what an archive loses, and shows which files a new version has changed. Files
// that a container has changed are never replaced. These functions block.

#include "base/codec.h"
#include "base/error.h"
#include "base/fields.h"
#include "drivers/users.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// The manifest of the directory DIR is the file DIR + kVolumeManifestSuffix.
inline constexpr std::string_view kVolumeManifestSuffix = ".nomad-lite-manifest";
/// Every allocation downloads the files, so they must be few.
inline constexpr std::int64_t kManifestEntriesMax = 4000;
/// The content of a directory. A file's content is its SHA-256, and that of a missing path is "".
inline constexpr std::string_view kDirectoryContent = "directory";

struct ManifestEntry {
    std::string content{};
    std::uint64_t mode{};
    std::uint64_t uid{};
    std::uint64_t gid{};
    /// True if the entry is part of the git repository, so that every checkout has it.
    bool is_tracked{};
    /// True if this version's checkout lacked the entry, and the volume is to keep it.
    bool is_absent{};
    NL_FIELDS(
        ManifestEntry, (1, content), (2, mode), (3, uid), (4, gid), (5, is_tracked), (6, is_absent)
    )
};

struct VolumeManifest {
    /// By path. The directory itself is ".".
    Map<ManifestEntry> entries{};
    /// The entries of the version before, for a node that has not run that version.
    Map<ManifestEntry> previous{};
    /// Identifies the checkout that the files came from.
    std::string checkout{};
    /// True if the owners mean nothing, so that a container's user other than root gets the files.
    bool is_for_container_user{};
    NL_FIELDS(
        VolumeManifest, (1, entries), (2, previous), (3, checkout), (4, is_for_container_user)
    )
};

/// Returns the content of `path` in `directory`. Follows no symlink out of it.
Result<std::string> content_at(const std::string& directory, const std::string& path);
/// Returns the number of entries, including the directory itself, up to kManifestEntriesMax + 1.
std::int64_t count_volume_entries(const std::string& directory);

struct DirectoryVolume {
    std::string volume;
    std::string task_dir;
    /// The task's copy of the directory, relative to `task_dir`.
    std::string source;
    /// The file in which the node remembers the manifest that it last applied.
    std::string record;
    TaskUser user;
};

/// Durably populates an empty volume, or applies the changes since the last manifest. Returns the
/// changed paths that keep a container's version.
Result<std::vector<std::string>> update_directory_volume(const DirectoryVolume& directory);

}  // namespace nl::drivers
