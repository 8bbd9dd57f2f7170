#pragma once
// Runs commands in a task's environment: template change scripts, script checks and `alloc exec`.
// Drivers may block, so scripts start on the lazily created `programs` loop.
//
// The drivers must remain valid until stop(), which the owner calls after the node's loop has
// stopped.

#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/task_table.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace nl::agent {

class TaskPrograms {
public:
    TaskPrograms(NodeLoop& loop, const TaskTable& tasks, const NodeDrivers& drivers)
        : loop_(&loop), tasks_(&tasks), drivers_(&drivers) {}

    void stop();

    /// Runs a script and reports a ScriptDone event. Call on the loop.
    void run_script(const client::ScriptCall& script);
    /// Runs a check and reports a CheckDone event. Call on the loop.
    void run_check(const client::CheckWork& check);
    /// Blocks until the command has started. Thread-safe. Errors: NotFound, or a driver error.
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const Uuid& alloc,
        const std::string& task,
        const client::ExecSpec& spec,
        client::ExecHandlers handlers
    ) const;
    /// As exec(), for protocol::kPortForward and kCopyFiles.
    Result<std::unique_ptr<client::ExecProcess>> open_stream(
        const protocol::CallRequest& request, client::ExecHandlers handlers
    ) const;

private:
    struct RunningTask {
        client::TaskId id;
        client::Driver* driver;
    };
    /// Errors: NotFound.
    Result<RunningTask> find_running(const Uuid& alloc, const std::string& task) const;
    std::vector<client::TaskProcess> processes_of(const Uuid& alloc) const;

    using ProgramDone = std::function<void(Result<std::int64_t> code, std::string said)>;
    using StartProgram =
        std::function<Result<std::unique_ptr<client::ExecProcess>>(client::ExecHandlers)>;

    /// Runs a command, killing it after `timeout`. Calls `done` on the loop with the exit code and
    /// size-limited output.
    void run_program(const StartProgram& start, Duration timeout, const ProgramDone& done);

    NodeLoop* loop_;
    const TaskTable* tasks_;
    const NodeDrivers* drivers_;

    // Accessed only on the loop.
    std::map<std::uint64_t, std::shared_ptr<client::ExecProcess>> scripts_;
    std::unique_ptr<io::EventLoop> programs_;
    std::uint64_t next_script_{0};
};

}  // namespace nl::agent
