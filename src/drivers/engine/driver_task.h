#pragma once
// A task as EngineDriver keeps it. For the files of that class only.

#include "drivers/engine/driver.h"
#include "drivers/processes/cgroups.h"

#include <condition_variable>

namespace nl::drivers {

/// What finds a container again; kept in the node's local state.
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
        (13, partners)
    )
};

struct EngineDriver::Task {
    Kept kept;
    Box<client::DriverNetwork> network;
    /// The cores left over when it was made; "" if none were reserved.
    std::string begun_on;
    std::mutex mutex;
    std::condition_variable changed;
    bool logs_done{};
    bool ended{};
    /// The task whose namespace it shared, once that one has ended.
    std::string lost_partner;
    client::ExitResult result;
    EngineCancel cancel;
    io::EventLoop::TimerId kill_timer{};
};

/// The name of a reservation of cores.
inline std::string core_owner(const client::TaskId& id) {
    return "engine-" + instance_name(id);
}

}  // namespace nl::drivers
