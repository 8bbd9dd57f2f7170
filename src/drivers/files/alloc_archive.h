#pragma once
// The way back onto a disk of what an allocation that has ended leaves to the one after it on
// another node (ephemeral_disk migrate; packed by disk_tar.h). The archive is not trusted: it was
// written by tasks and sent by another node.
// After Nomad's allocation snapshots.

#include "base/error.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace nl::drivers {

/// Files in an archive at most.
inline constexpr std::size_t kArchiveFilesMax = 1'000'000;

/// Moves alloc/data and <task>/local of these tasks from one allocation's directory to another's.
/// What `from` lacks is skipped, so the call can be repeated. The directories of other tasks go to
/// env::kFormerTasksDir, and come back from there. Returns the answer of env::MoveAllocData.
Result<std::string> move_alloc_data(
    const std::string& from, const std::string& to, const std::vector<std::string>& tasks
);

/// Unpacks alloc/data and <task>/local below the allocation's directory, and nothing
/// else, and syncs them. Owners, modes, times, holes, hard links, ACLs and user attributes are
/// kept, except for the setuid and setgid bits of root's files. `max_bytes`: what they may come to;
/// 0 is without limit. Other tasks' directories and the result are as for move_alloc_data. Errors:
/// TooLarge, InvalidArgument (a hostile archive), others from the file system.
Result<std::string> unpack_alloc_archive(
    const std::string& file,
    const std::string& alloc_dir,
    const std::vector<std::string>& tasks,
    std::uint64_t max_bytes
);

struct UnpackOptions {
    /// Returns the name under which an entry is unpacked, or "" to skip it.
    std::function<std::string(const std::string& name)> rename{};
    /// Gives the files to this process's user, without setuid and setgid bits, ACLs or attributes.
    bool is_for_caller{};
};

/// Unpacks a tar archive into an empty directory, in the same way but without limits.
Result<void> unpack_tar(int input, const std::string& directory, const UnpackOptions& options = {});

}  // namespace nl::drivers
