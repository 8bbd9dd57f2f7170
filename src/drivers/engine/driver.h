#pragma once
// The docker and podman drivers: one implementation over the engines' common REST API (Docker
// Engine API, version 1.40 and later). A task is a container; its output goes into the task's log
// files (logs.h), its end is told by the engine, and both are found again by an agent that comes
// back. The engine is asked on threads of this driver, never on the node's loop.

#include "drivers/driver_base.h"
#include "drivers/connection/http.h"
#include "drivers/engine/containers.h"
#include "drivers/engine/images.h"
#include "drivers/engine/inspector.h"
#include "drivers/engine/options/create.h"
#include "drivers/engine/pull_grants.h"
#include "drivers/engine/sandboxes.h"
#include "drivers/engine/task_networks.h"
#include "drivers/processes/core_pool.h"
#include "drivers/starting_tasks.h"
#include "drivers/usage/cpu_meter.h"
#include "drivers/workers.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace nl::drivers {

class EngineDriver final : public DriverBase {
public:
    /// `directory` holds a small folder for each task. `node_id` marks this node's containers.
    /// `cores` outlives this.
    EngineDriver(
        EnginePolicy policy,
        std::string directory,
        std::string node_id,
        double core_mhz,
        CorePool& cores,
        EventSink sink
    );
    ~EngineDriver() override;

    void fingerprint(Ticket ticket) override;
    void start(const client::TaskSpec& spec, Ticket ticket) override;
    void recover(const client::TaskHandle& handle, Ticket ticket) override;
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket) override;
    void signal(const client::TaskId& id, int signal, Ticket ticket) override;
    void stats(const client::TaskId& id, Ticket ticket) override;
    void destroy(const client::TaskId& id, Ticket ticket) override;
    Result<model::TaskResourceUsage> usage(const client::TaskId& id) override;
    Result<client::CounterReader> counter_reader(const client::TaskId& id) override;
    Result<std::int64_t> container_process(const client::TaskId& id) override;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    ) override;

    /// Whether the task was started or found again by this driver.
    bool knows(const client::TaskId& id) { return find(id) != nullptr; }
    /// The name of the socket (EnginePolicy) that the task was started at; "default" of an older
    /// handle.
    static std::string socket_of(const client::TaskHandle& handle);

    EngineInspector& inspector() { return inspector_; }
    /// Containers that hold the networks of allocations.
    Sandboxes& sandboxes() { return sandboxes_; }
    /// Says which allocations still need theirs; before the first call of `fingerprint`.
    void set_network_owner(std::function<bool(const Uuid& alloc)> is_wanted);

private:
    struct Kept;
    struct Task;

    // driver_fingerprint.cc
    void look(Ticket ticket, Duration timeout);
    void look_closely();
    /// An engine that came later than the agent is told of before what became of its tasks.
    void note_presence();
    model::DriverInfo with_details(model::DriverInfo info);
    void warn_of_rights();

    // driver_start.cc
    void run_start(const client::TaskSpec& spec, Ticket ticket);
    Result<std::shared_ptr<Task>> make(const client::TaskSpec& spec);
    Result<std::string> acquire_image(
        const client::TaskSpec& spec, ContainerPlan& plan, const Images::Say& notify
    );
    Result<Value> start_container(const std::string& container);
    void run_recover(const client::TaskHandle& handle, Ticket ticket);

    // driver_watch.cc
    void adopt(std::shared_ptr<Task> task);
    void reap_threads(bool all);
    void watch(const std::shared_ptr<Task>& task);
    void watch_memory(Task& task);
    void record_stop_signals(const Task& task) const;
    void note_own_signal(const client::TaskId& id, int signal);
    client::ExitResult exit_of(const Task& task, const Value& state) const;
    void follow_logs(const std::shared_ptr<Task>& task);
    void end_task(const std::shared_ptr<Task>& task, client::ExitResult result);
    void end_sharers(const client::TaskId& over);
    bool kill_after(Task& task, Duration timeout);

    // driver.cc
    void kill(const std::string& container, int signal);
    void keep_to(const std::string& cores);
    std::shared_ptr<Task> find(const client::TaskId& id);
    Result<std::string> container_of(const client::TaskId& id);
    std::string folder(const client::TaskId& id) const;
    void collect();
    void remove_dangling();

    EnginePolicy policy_;
    std::string directory_;
    std::string node_id_;
    EngineClient engine_;
    EngineCancel stop_;
    Images images_;
    PullGrants grants_{directory_ + "/pull_grants"};
    EngineInspector inspector_{engine_, policy_, images_, stop_};
    Containers containers_;
    Sandboxes sandboxes_;
    TaskNetworks task_networks_;
    CpuMeter cpu_;
    CorePool& cores_;
    std::function<bool(const Uuid&)> network_wanted_;
    std::mutex mutex_;
    std::map<client::TaskId, std::shared_ptr<Task>> tasks_;
    StartingTasks starting_;
    std::vector<std::pair<std::shared_ptr<std::atomic<bool>>, std::thread>> threads_;
    bool was_detected_{false};
    /// Of the last close look; how many looks ago it was, 0 if there is none to go by.
    StringMap details_;
    int looks_since_details_{0};
    std::atomic<bool> rootless_{false};
    io::EventLoop loop_;
    Workers workers_;
};

}  // namespace nl::drivers
