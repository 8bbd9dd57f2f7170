#pragma once
// Copies a volume that is in use as it was at one instant, which is what a power cut would leave.

#include "backup/volume_copy.h"

#include <vector>

namespace nl::backup {

struct ConsistentCopyOptions {
    std::string volume;
    std::int64_t disk_bytes{};
    /// The directory below which the copy is made.
    std::string parent;
    /// The IDs of the allocations that write to the volume.
    std::vector<std::string> writers;
    Duration max_pause;
    VolumeCopy::CheckCanContinue check_can_continue;
};

struct ConsistentCopy {
    std::unique_ptr<VolumeCopy> files;
    /// How long the writers were paused; 0 if that was unnecessary.
    Duration pause;
};

/// Copies the volume while its writers run, and pauses them only to copy the last changes. The
/// result is verified, so it does not rely on knowing all writers. An error names the remedy.
Result<ConsistentCopy> make_consistent_copy(const ConsistentCopyOptions& options);

/// Lowers the CPU and I/O priority of the calling thread and of the processes that it starts.
void yield_to_other_tasks();

}  // namespace nl::backup
