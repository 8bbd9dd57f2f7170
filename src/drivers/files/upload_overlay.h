#pragma once
// Lets the items of an array share one unpacked upload. Each item's directory becomes the upper
// layer of an overlay that is mounted on it, so it keeps what the item wrote once that is
// unmounted. All state is in files, because the mounts outlast the agent. Thread-safe.

#include "base/error.h"
#include "io/unique_fd.h"

#include <functional>
#include <optional>
#include <string>

namespace nl::drivers {

struct SharedUpload {
    std::string alloc_dir;
    /// Where the files appear, below `alloc_dir`.
    std::string directory;
    /// Identifies the files and their owner.
    std::string key;
    /// Writes the files into an empty directory.
    std::function<Result<void>(const std::string& directory)> unpack;
    /// Ends the wait for another item's call of `unpack`.
    std::function<std::optional<Error>()> stop;
};

/// Returns false if the item needs a copy, because the upload is small or the node cannot mount it.
Result<bool> mount_upload(const SharedUpload& upload);
/// Returns true if mount_upload() has succeeded for the allocation, perhaps before a reboot.
bool uses_upload_overlay(const std::string& alloc_dir);
/// Opens the allocation's overlay, if it is mounted.
io::UniqueFd open_upload_overlay(const std::string& alloc_dir);
/// Detaches the overlay. Closing the result syncs its file system, which may take long.
io::UniqueFd unmount_upload(const std::string& alloc_dir);
/// Deletes the files that the overlay copied but the task did not change, such as a database that
/// it opened for writing and only read. Call it right after unmount_upload().
void delete_unchanged_copies(const std::string& alloc_dir);
/// Deletes the uploads that no allocation in `alloc_root` has used for a while.
void delete_unused_uploads(const std::string& alloc_root);

}  // namespace nl::drivers
