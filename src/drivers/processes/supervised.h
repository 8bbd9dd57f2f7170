#pragma once
// The tasks that run under the node's supervisor: what every driver built on it shares
// (supervised_driver.h). Turns the supervisor's answers and ends into
// DriverEvents. Owned by the agent, outlives the drivers. Thread-safe; events are posted from the
// supervisor client's thread.

#include "client/driver.h"
#include "drivers/event_sink.h"
#include "drivers/processes/cgroups.h"
#include "drivers/processes/core_pool.h"
#include "drivers/usage/task_usage.h"
#include "supervisor/client.h"

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace nl::drivers {

class SupervisedExec;

class Supervised {
public:
    struct Options {
        /// <data_dir>/client/supervisor
        std::string directory;
        std::string parent_cgroup{kDefaultCgroupParent};
        bool use_cgroups{true};
        /// For statistics: the speed of a core.
        double core_mhz{1000};
    };
    /// Starts or finds the supervisor.
    static Result<std::unique_ptr<Supervised>> open(Options options, EventSink sink);
    /// Starts to deliver replies and exits, first those from while the agent was down. Every driver
    /// must have added its exit note by now.
    void start_events() { client_->start_reading(); }

    /// Called once the process executes; answers whether what it stands for has started. The
    /// instance counts as started only then, and its end is told after that.
    using Confirm = std::function<void(std::function<void(Result<void>)> answer)>;
    /// A spec that owns control groups of its own gets none from here.
    void start(
        const std::string& driver,
        const client::TaskSpec& task,
        supervisor::SpawnSpec spec,
        Ticket ticket,
        Confirm confirm = {}
    );
    void recover(const client::TaskHandle& handle, Ticket ticket);
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket);
    void signal(const client::TaskId& id, int signal, Ticket ticket);
    void destroy(const client::TaskId& id, Ticket ticket);
    /// What a running task was started with, for programs run beside it: user, environment,
    /// directory and control groups. For a task that an earlier agent started, they come from the
    /// guardian if the spec had `is_kept`, and otherwise from what the kernel knows of it.
    /// Errors: NotFound (it doesn't run).
    Result<supervisor::SpawnSpec> surroundings(const client::TaskId& id);
    /// Runs `program` (path and argv resolved by the driver) beside the task. Waits for its start.
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id,
        supervisor::SpawnSpec program,
        const client::ExecSpec& asked,
        client::ExecHandlers handlers
    );
    /// Without an event: `done` comes on the supervisor client's thread.
    void destroy(const client::TaskId& id, std::function<void(Result<void>)> done);
    /// Adds what only a driver knows to an end; it is shown the ends of all drivers' tasks, until
    /// `close`. Added before `start_events`.
    using ExitNote = std::function<void(const client::TaskId&, client::ExitResult&)>;
    void add_exit_note(ExitNote note);
    /// Whether it has not ended, as far as was told.
    bool is_running(const client::TaskId& id);
    /// Returns the ID of its first process, or 0 if it does not run.
    int pid_of(const client::TaskId& id);
    /// Of its first process; "" if it does not run.
    std::string working_directory(const client::TaskId& id);
    Result<model::TaskResourceUsage> usage(const client::TaskId& id);
    Result<client::CounterReader> counter_reader(const client::TaskId& id);
    /// Returns true if the task's last reading or its exit could measure only single processes, so
    /// that its peak memory is a lower bound.
    bool lacks_cgroup_peak(const client::TaskId& id) const;
    /// Ends what runs here although nobody knows it (the local state lost its record). `known` are
    /// TaskId::str() of live instances.
    void destroy_all_but(std::set<std::string> known);

    /// Ends the client's thread: nothing is called back afterwards. Tasks run on.
    void close() { client_->close(); }

    /// The cores that the instance begins on, "" for no word of them. `start` asks itself unless
    /// the spec has control groups of its own.
    std::string cores_for(const client::TaskSpec& task) {
        return cores_.add(group_name(cgroups_, task.id), task.cores);
    }
    /// Of an instance that `start` was not called for.
    void free_cores(const client::TaskId& id) { cores_.remove(group_name(cgroups_, id)); }

    EventSink& sink() { return sink_; }
    const CgroupRoot& cgroups() const { return cgroups_; }
    CorePool& cores() { return cores_; }
    supervisor::SupervisorClient& client() { return *client_; }
    /// Ends the helper processes too, when nobody will come back to them. Waits until they have let
    /// go of the last task's control group, a second at most.
    void end_helpers();
    /// For a shutdown of the machine: if a task has an explicit kill signal, stops all tasks before
    /// the machine sends SIGTERM, and waits until they have exited, 80 seconds at most.
    void interrupt_tasks();

private:
    Supervised(Options options, EventSink sink);
    std::vector<ExitNote> exit_notes() const;
    void on_exit(const supervisor::ExitInfo& exit);
    void recover_from(
        const Result<std::vector<supervisor::TaskInfo>>& tasks,
        const client::TaskHandle& handle,
        Ticket ticket
    );
    void confirmed(
        const std::string& driver,
        const client::TaskId& id,
        const supervisor::TaskInfo& info,
        Ticket ticket,
        const Result<void>& result
    );
    void done(const client::TaskId& id, Ticket ticket, Result<void> result);
    void forget_exec(const std::string& name);
    void end_left_execs();
    void note_cgroup_memory(const client::TaskId& id, const client::TaskCounters& memory);
    class Exec;

    Options options_;
    EventSink sink_;
    CgroupRoot cgroups_;
    CorePool cores_;
    UsageSampler sampler_;
    mutable std::mutex mutex_;
    /// First processes, for statistics.
    std::map<std::string, int> pids_;
    /// What the tasks that this agent started were started with.
    std::map<std::string, supervisor::SpawnSpec> specs_;
    struct MemoryPeak {
        /// The highest value that the readings have shown, and the last high-water mark.
        std::int64_t bytes{};
        std::int64_t high_water_bytes{};
        std::int64_t cache_bytes{};
        bool is_of_cgroup{};
    };
    std::map<std::string, MemoryPeak> peaks_;
    /// Programs beside tasks, by their names at the supervisor.
    std::map<std::string, SupervisedExec*> execs_;
    std::uint64_t next_exec_{1};
    /// Ends that were told and not yet destroyed: a recover after them tells them again.
    std::map<std::string, client::ExitResult> exits_;
    /// Instances whose start is not confirmed, with their end if it came.
    std::map<std::string, std::optional<client::ExitResult>> unconfirmed_;
    /// The calls of `recover` that wait for the supervisor's list of tasks.
    std::vector<std::pair<client::TaskHandle, Ticket>> recovering_;
    std::vector<ExitNote> exit_notes_;
    /// Last: its thread calls on_exit.
    std::unique_ptr<supervisor::SupervisorClient> client_;
};

}  // namespace nl::drivers
