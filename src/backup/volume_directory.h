#pragma once
// Blocking operations on a volume's directory, used before a backup and during a restore.

#include "base/error.h"
#include "base/time.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::backup {

/// Staging directory inside a volume during a restore. Neither it nor `lost+found` counts as
/// content.
inline constexpr std::string_view kRestoreDirectory = ".nomad-restore";
/// Has the previous contents after a restore if they may be the only copy of some data. It is not
/// content either. The volume may be a data directory, in which pg_basebackup skips names with this
/// prefix.
inline constexpr std::string_view kKeptFilesDirectory = "pgsql_tmp.before-restore";
/// In kKeptFilesDirectory: the WAL that a restore could not upload (WalStore::use_spool).
inline constexpr std::string_view kWalSpoolDirectory = "unarchived-wal";

/// Returns false for these directories, given the name of an entry of the volume's root.
bool is_volume_content(std::string_view name);

/// Returns true if `directory` has the file `name`, and it was written for a backup of that time.
bool has_fresh_dump(const std::string& directory, const char* name, WallTime backup_time);

struct VolumeDirectory {
    /// The canonical path, with symlinks resolved.
    std::string path;
    bool empty{};
    /// The directory's "UID:GID:MODE", with the mode in octal.
    std::string root;
};

/// Inspects the volume at `path`. `store` is the backup directory, or empty. Errors:
/// InvalidArgument (not a directory, or it contains the store), Unavailable.
Result<VolumeDirectory> inspect_volume_directory(const std::string& path, const std::string& store);

/// Applies the owner and mode in `root`, unless it is empty.
Result<void> set_volume_root(const std::string& path, const std::string& root);

/// Replaces the volume's contents with the files that `fill` writes to a staging directory, and
/// applies the owner and mode in `root` unless it is empty. Nothing is removed until the new files
/// are durable. On error, the volume keeps its old contents. If `keeps_old` returns true after
/// `fill`, they move to a new directory in kKeptFilesDirectory, whose path is the result.
Result<std::string> replace_volume_content(
    const VolumeDirectory& volume,
    const std::string& root,
    const std::function<Result<void>(const std::string& directory)>& fill,
    const std::function<bool()>& keeps_old = {}
);

}  // namespace nl::backup
