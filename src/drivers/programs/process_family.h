#pragma once
// Follows a command and everything that it starts to their end. The caller must be their subreaper
// and have blocked all signals.

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <string>

namespace nl::launcher {

struct FamilyEnd {
    /// The command's wait status, unless `is_out_of_memory` is set.
    int status{};
    bool is_out_of_memory{};
    /// Names the processes that outlived the command and were killed, such as "gzip (PID 12)".
    std::string killed{};
};

/// Passes signals on to the process group of `command`, and returns once no descendant is left.
/// Those that outlive the command get a few seconds, or after a stop signal the rest of
/// `grace_period`, before they are killed. All are killed as soon as `is_out_of_memory` holds.
FamilyEnd supervise_family(
    pid_t command,
    std::chrono::milliseconds grace_period,
    const std::function<bool()>& is_out_of_memory
);

}  // namespace nl::launcher
