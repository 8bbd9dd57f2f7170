#pragma once
// What allocations use now, and what they have used of late.
//
// Owns: the history, and the loop `usage`, which measures every kUsageEvery: a driver may take its
// time to say what a task uses.
// Needs: the task table, and the drivers while it is asked.
// Threads: start() and stop() are the owner's; the rest is for any thread, and blocks.

#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/task_table.h"
#include "agent/node/parts/usage_history.h"
#include "io/loop.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::agent {

class TaskUsage {
public:
    TaskUsage(const TaskTable& tasks, const NodeDrivers& drivers)
        : tasks_(&tasks), drivers_(&drivers) {}

    void start();
    /// Waits for a measurement that is under way.
    void stop() { measuring_.stop(); }

    /// `task`: only that one; "" for all.
    model::AllocResourceUsage of(const Uuid& alloc, const std::string& task) const;
    /// The answer to protocol::kListeningPorts. Errors: NotFound, FailedPrecondition.
    Result<Bytes> listening(const Uuid& alloc, const std::string& task) const;
    /// Of the allocations with these ids, or of all that run, until `each` gives false.
    void tell_history(
        const std::vector<std::string>& ids, const std::function<bool(model::AllocUsage)>& each
    ) const;

private:
    void measure();

    const TaskTable* tasks_;
    const NodeDrivers* drivers_;
    UsageHistory history_;
    io::EventLoop measuring_{{.name = "usage"}};
};

}  // namespace nl::agent
