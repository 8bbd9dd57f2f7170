#pragma once
// The containerd driver, over containerd's gRPC API (1.6 and later): a task is a container with a
// snapshot of its image, a task of containerd, and a small folder of ours. Its output goes through
// a program that containerd starts beside it (programs/shim_main.cc, `log`) into the task's log
// files, whether an agent runs or not. No thread waits for a task: containerd answers when it ends.
// ContainerdTasks does the work; setup.cc gives it the names that jobs use.

#include "client/driver.h"
#include "drivers/containerd/plan.h"
#include "drivers/connection/http.h"
#include "drivers/event_sink.h"
#include "drivers/processes/cgroups.h"
#include "drivers/processes/core_pool.h"
#include "drivers/starting_tasks.h"
#include "drivers/usage/cpu_meter.h"
#include "drivers/workers.h"
#include "io/loop.h"

#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace nl::drivers {

class ContainerdApi;
class ContainerdImages;

class ContainerdTasks {
public:
    /// `directory` holds a folder for each task and the log program.
    ContainerdTasks(
        ContainerdPolicy policy,
        std::string directory,
        const CgroupRoot& cgroups,
        CorePool& cores,
        double core_mhz,
        EventSink sink
    );
    ContainerdTasks(const ContainerdTasks&) = delete;
    ContainerdTasks& operator=(const ContainerdTasks&) = delete;
    ~ContainerdTasks();

    void fingerprint(const std::string& driver, Ticket ticket);
    void start(const std::string& driver, const client::TaskSpec& spec, Ticket ticket);
    void recover(const client::TaskHandle& handle, Ticket ticket);
    void stop(const client::TaskId& id, int signal, Duration timeout, Ticket ticket);
    void signal(const client::TaskId& id, int signal, Ticket ticket);
    void stats(const client::TaskId& id, Ticket ticket);
    void destroy(const client::TaskId& id, Ticket ticket);
    Result<model::TaskResourceUsage> usage(const client::TaskId& id);
    Result<std::int64_t> container_process(const client::TaskId& id);
    client::CounterReader counter_reader(const client::TaskId& id) const;
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
    );

private:
    struct Kept;
    struct Task;

    void run_start(const std::string& driver, const client::TaskSpec& spec, Ticket ticket);
    Result<std::shared_ptr<Task>> make(const client::TaskSpec& spec);
    Result<void> create_and_start(
        const client::TaskSpec& spec,
        const std::string& container,
        const std::string& folder,
        const std::string& image,
        OciInput in
    );
    void adopt(const std::shared_ptr<Task>& task);
    void watch(const std::shared_ptr<Task>& task, Duration pause);
    void take_end(const std::shared_ptr<Task>& task, const Result<Bytes>& answer, Duration pause);
    void tell_end(const std::shared_ptr<Task>& task, client::ExitResult result);
    Result<void> kill(const std::string& container, int signal, bool all);
    /// Kills, and removes container, snapshot and task.
    /// Returns false if containerd has not confirmed the removal.
    bool remove_container(const std::string& container);
    std::shared_ptr<Task> find(const client::TaskId& id);
    std::string folder(const client::TaskId& id) const;
    void done(const client::TaskId& id, Ticket ticket, Result<void> result);
    void collect();
    void remove_dangling();

    ContainerdPolicy policy_;
    std::string directory_;
    CgroupRoot cgroups_;
    CorePool& cores_;
    EventSink sink_;
    std::shared_ptr<ContainerdApi> api_;
    std::unique_ptr<ContainerdImages> images_;
    CpuMeter cpu_;
    EngineCancel stop_;
    std::mutex mutex_;
    std::map<client::TaskId, std::shared_ptr<Task>> tasks_;
    StartingTasks starting_;
    std::string node_id_;
    io::EventLoop loop_;
    Workers workers_;
};

}  // namespace nl::drivers
