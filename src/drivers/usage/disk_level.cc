#include "drivers/usage/disk_level.h"

#include <algorithm>

namespace nl::drivers {
namespace {

constexpr std::uint64_t kFullDiskBytes = std::uint64_t{1} << 30U;
constexpr std::uint64_t kFullDiskInodes = 5000;
constexpr std::uint64_t kFullDiskDivisor = 20;
constexpr std::uint64_t kLowDiskFactor = 3;
constexpr std::uint64_t kMarginDivisor = 10;

}  // namespace

std::uint64_t full_disk_bytes(const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes) {
    return min_free_bytes.value_or(std::min(space.total_bytes / kFullDiskDivisor, kFullDiskBytes));
}

DiskSpace space_of(const struct statvfs& disk) {
    return {
        disk.f_blocks * disk.f_frsize, disk.f_bavail * disk.f_frsize, disk.f_files, disk.f_favail
    };
}

DiskLevel disk_level(
    const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes, bool was_full
) {
    if (min_free_bytes == 0U || space.total_bytes == 0) {
        return DiskLevel::Sufficient;
    }
    const auto level = [&](std::uint64_t available, std::uint64_t minimum) {
        if (available < minimum + (was_full ? minimum / 2 : 0)) {
            return DiskLevel::Full;
        }
        return available < minimum * kLowDiskFactor ? DiskLevel::Low : DiskLevel::Sufficient;
    };
    const std::uint64_t inodes = std::min(space.total_inodes / kFullDiskDivisor, kFullDiskInodes);
    return std::max(
        level(space.free_bytes, full_disk_bytes(space, min_free_bytes)),
        level(space.free_inodes, inodes)
    );
}

std::uint64_t missing_bytes(
    const DiskSpace& space, std::optional<std::uint64_t> min_free_bytes, bool is_full
) {
    const std::uint64_t minimum = full_disk_bytes(space, min_free_bytes);
    const std::uint64_t goal = minimum + minimum / kMarginDivisor + (is_full ? minimum / 2 : 0);
    return goal - std::min(goal, space.free_bytes);
}

}  // namespace nl::drivers
