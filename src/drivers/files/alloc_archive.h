#pragma once
// The way back onto a disk of what an allocation that has ended leaves to the one after it on
// another node (ephemeral_disk migrate; packed by disk_tar.h). It is unpacked as strictly as an
// artifact: it was written by tasks and sent by a stranger.
// After Nomad's allocation snapshots.

#include "base/error.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

/// Files in an archive at most.
inline constexpr std::size_t kArchiveFilesMax = 1'000'000;

/// Unpacks alloc/data and <task>/local of these tasks below the allocation's directory, and nothing
/// else. `max_bytes`: what they may come to; 0 is without limit. Errors: as extract_archive.
Result<void> unpack_alloc_archive(
    const std::string& file,
    const std::string& alloc_dir,
    const std::vector<std::string>& tasks,
    std::uint64_t max_bytes
);

}  // namespace nl::drivers
