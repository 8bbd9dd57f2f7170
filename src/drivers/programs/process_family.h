#pragma once
// Follows a command and everything that it starts to their end. The caller must be their subreaper
// and have blocked all signals.

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace nl::launcher {

struct FamilyRules {
    std::chrono::steady_clock::time_point started{};
    std::chrono::milliseconds grace_period{};
    /// A model::targeted_signal() to send once, `warning_after` the start, or 0. That time may
    /// change.
    int warning_signal{};
    std::function<std::chrono::milliseconds()> warning_after{};
    /// All processes are killed as soon as it holds.
    std::function<bool()> is_out_of_memory{};
    /// Once it holds, the processes get SIGHUP and SIGTERM, and then the grace period.
    std::function<bool()> is_abandoned{};
};

struct FamilyEnd {
    /// The command's wait status, unless `is_out_of_memory` is set.
    int status{};
    bool is_out_of_memory{};
    /// Names the processes that outlived the command and were killed, such as "gzip (PID 12)".
    std::string killed{};
    /// True if one of those had not detached itself as a daemon does, with a session of its own.
    bool has_killed_work{};
    /// The time from the start to the last stop signal, or zero.
    std::chrono::milliseconds stopped_after{};
};

/// Daemons become this process's children, so they are found even without a cgroup.
std::vector<pid_t> own_children();

/// Passes signals on to the process group of `command`, and returns once no descendant is left.
/// Those that outlive the command get a few seconds, or after a stop signal the rest of the grace
/// period, before they are killed.
FamilyEnd supervise_family(pid_t command, const FamilyRules& rules);

}  // namespace nl::launcher
