#pragma once
// Decides which writable directories and files of a project `deploy` turns into volumes. A volume
// outlives the checkout that was deployed, and can be backed up and moved.

#include "compose/draft.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::compose {

/// A service's bind mount.
struct BindUse {
    const Node* service{};
    /// The source, as returned by Draft::path().
    std::string path;
    bool read_only{};
};

struct ProjectVolume {
    /// The label of the group's volume.
    std::string label;
    /// True if the directory has files with which the volume is populated.
    bool has_files{};
};

/// Returns the volume that replaces the directory `path`, or nullopt if it stays a bind mount.
/// `uses` lists the bind mounts of all services. Adds a note at `mount` that explains the result.
std::optional<ProjectVolume> volume_for_directory(
    Draft& draft, const Node& mount, const std::string& path, const std::vector<BindUse>& uses
);
/// Does the same for a file whose text the job includes. Returns the volume's label.
std::optional<std::string> volume_for_file(
    Draft& draft, const Node& mount, const std::string& path
);
/// Returns the label of the volume that stands for a service's anonymous volume at `target`.
std::string anonymous_volume_label(const std::string& service, const std::string& target);
/// Returns true if any service may write to `path`.
bool is_mounted_writable(const std::string& path, const std::vector<BindUse>& uses);

}  // namespace nl::compose
