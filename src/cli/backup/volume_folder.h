#pragma once
// A volume's folder on its node, before a backup and during a restore. Blocks.

#include "base/error.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::cli {

/// In the volume while it is being restored. Neither this nor `lost+found` counts as content.
inline constexpr std::string_view kRestoreFolder = ".nomad-restore";

struct VolumeFolder {
    /// Without symbolic links.
    std::string path;
    bool empty{};
    /// "UID:GID:MODE", the mode in octal.
    std::string root;
};

/// `store` is the folder of backups, or "". Errors: InvalidArgument (no folder, or it holds the
/// store), Unavailable.
Result<VolumeFolder> look_at_volume(const std::string& path, const std::string& store);

/// Replaces what the volume holds by what `fill` writes into the folder that it is given, and gives
/// the volume the owner and mode of `root` unless that is "". Nothing is removed before the new
/// files are durable; after an error the volume holds what it held.
Result<void> replace_volume_content(
    const VolumeFolder& volume,
    const std::string& root,
    const std::function<Result<void>(const std::string& folder)>& fill
);

}  // namespace nl::cli
