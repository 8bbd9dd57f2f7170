#pragma once
// Per-task state, private to the implementation of EngineDriver.

#include "drivers/engine/driver.h"
#include "drivers/processes/cgroups.h"

#include <chrono>
#include <condition_variable>
#include <optional>

namespace nl::drivers {

/// The data needed to recover a container, stored in the node's local state.
struct EngineDriver::Kept {
    client::TaskId id;
    std::string container;
    std::string image;
    bool collect_logs{};
    bool tty{};
    std::string out_prefix;
    std::string err_prefix;
    std::int64_t max_files{};
    std::int64_t max_bytes{};
    std::string socket;
    std::vector<std::int64_t> cores;
    bool in_tasks_network{};
    std::vector<std::string> partners;
    /// Set if the container stops at its first OOM kill. See oom_file_of_container().
    std::string oom_file{};
    /// Set for a batch container: the signal with which its engine stops it.
    std::int64_t stop_signal{};
    NL_FIELDS(
        Kept,
        (1, id),
        (2, container),
        (3, image),
        (4, collect_logs),
        (5, tty),
        (6, out_prefix),
        (7, err_prefix),
        (8, max_files),
        (9, max_bytes),
        (10, socket),
        (11, cores),
        (12, in_tasks_network),
        (13, partners),
        (14, oom_file),
        (15, stop_signal)
    )
};

struct EngineDriver::Task {
    Kept kept;
    Box<client::DriverNetwork> network;
    /// The unreserved cores when the container was created, or empty if none were reserved.
    std::string initial_cpuset;
    std::mutex mutex;
    std::condition_variable changed;
    /// The connection that has the container's output until a session takes it.
    std::optional<EngineStream> held_output;
    bool logs_done{};
    std::chrono::steady_clock::time_point logs_advanced_at;
    bool ended{};
    std::atomic<bool> is_out_of_memory{};
    /// Set to the name of the task whose namespace it shared, when that task exits.
    std::string lost_partner;
    client::ExitResult result;
    EngineCancel cancel;
    io::EventLoop::TimerId kill_timer{};
};

/// Returns the owner name for a task's core reservation.
inline std::string core_owner(const client::TaskId& id) {
    return "engine-" + instance_name(id);
}

}  // namespace nl::drivers
