#pragma once
// Defines when a disk is low or full, for the node's conditions and for what frees space.

#include <sys/statvfs.h>

#include <cstdint>
#include <optional>

namespace nl::drivers {

struct DiskSpace {
    std::uint64_t total_bytes{};
    std::uint64_t free_bytes{};
    /// 0 if the file system has no limit.
    std::uint64_t total_inodes{};
    std::uint64_t free_inodes{};
};

DiskSpace space_of(const struct statvfs& disk);

enum class DiskLevel : unsigned char { Sufficient, Low, Full };

/// A disk is full below 5% or 1 GiB of free space, whichever is less, and low below three times
/// that. A disk that `was_full` needs half as much again, so that its state does not flap.
DiskLevel disk_level(
    const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes, bool was_full
);

/// Returns the free bytes below which the disk is Full.
std::uint64_t full_disk_bytes(const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes);

/// Returns how many bytes must be freed to keep the disk a little above the level Full. A disk that
/// `is_full` must get far enough above it to count as recovered.
std::uint64_t missing_bytes(
    const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes, bool is_full
);

}  // namespace nl::drivers
