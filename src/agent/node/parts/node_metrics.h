#pragma once
// The node's measurements: its load, its machine, and with publish_allocation_metrics every task.
//
// Owns: the load as it was last counted, and what one collection needs of the one before. It has no
// thread: the node's loop counts, and whoever collects measures.
// Needs: the node's loop, the task table, the session, the drivers and the names.
// Threads: each function says its own.

#include "agent/metrics/client_metrics.h"
#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_names.h"
#include "agent/node/parts/node_session.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/task_table.h"
#include "drivers/usage/host_stats.h"

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace nl::agent {

class NodeMetrics {
public:
    struct Needs {
        const NodeSetup* setup;
        NodeLoop* loop;
        TaskTable* tasks;
        const NodeSession* session;
        const NodeDrivers* drivers;
        const NodeNames* names;
    };

    explicit NodeMetrics(const Needs& needs) : needs_(needs) {}

    // On the loop.

    void count_load();
    /// The whole is looked at once for many changes: the load, the tasks, and what the task table
    /// may forget.
    void count_soon();

    // One collector at a time, and none once the host stops.

    void add_tasks(api::Metrics& metrics);
    void add_node(api::Metrics& metrics);

    // Any thread.

    /// How the node stands with the servers, in the words of Nomad's `agent-info`.
    StringMap figures() const;

private:
    using Tasks = std::shared_ptr<const std::vector<client::TaskSummary>>;

    void count_all();
    /// Carries over what is known of tasks that are still there.
    void follow_tasks(Tasks tasks);

    Needs needs_;

    // The loop's.
    /// count_all() will run soon.
    bool counting_{false};
    /// How long after a change it does.
    Duration count_pause_;

    /// Guards what the loop has counted, and the readings of the machine.
    mutable std::mutex mutex_;
    ClientLoad load_;
    /// With publish_allocation_metrics.
    Tasks tasks_ = std::make_shared<const std::vector<client::TaskSummary>>();
    drivers::HostStatsReader host_stats_;
    CpuTicks ticks_;

    // The collector's.
    /// The tasks of the last collection and, in the same order, what the next one needs of them.
    Tasks measured_tasks_;
    std::vector<TaskCounts> task_counts_;
    std::uint64_t tick_reads_{0};
};

}  // namespace nl::agent
