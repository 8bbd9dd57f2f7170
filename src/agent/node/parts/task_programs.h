#pragma once
// Programs beside a task, inside its container if it has one: change scripts of templates, script
// checks, and what somebody runs by `alloc exec`.
//
// Owns: the scripts and checks that run, and the loop `programs`, which starts them because a
// driver may take its time for that; it is made with the first one. Needs: the node's loop, the
// task table, and the drivers until stop(). Threads: stop() is the owner's, after the node's loop
// has stopped. The others say their own.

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

    /// On the loop; the core gets a ScriptDone.
    void run_script(const client::ScriptCall& script);
    /// On the loop; the core gets a CheckDone.
    void run_check(const client::CheckWork& check);
    /// Any thread; blocks until the program runs. Errors: NotFound, or the driver's.
    Result<std::unique_ptr<client::ExecProcess>> exec(
        const Uuid& alloc,
        const std::string& task,
        const client::ExecSpec& spec,
        client::ExecHandlers handlers
    ) const;

private:
    using ProgramDone = std::function<void(Result<std::int64_t> code, std::string said)>;
    using StartProgram =
        std::function<Result<std::unique_ptr<client::ExecProcess>>(client::ExecHandlers)>;

    /// Killed after `timeout`. `done` comes on the loop, with how it ended and what it said, up to
    /// kMaxSaidBytes of it.
    void run_program(const StartProgram& start, Duration timeout, const ProgramDone& done);

    NodeLoop* loop_;
    const TaskTable* tasks_;
    const NodeDrivers* drivers_;

    // The loop's.
    std::map<std::uint64_t, std::shared_ptr<client::ExecProcess>> scripts_;
    std::unique_ptr<io::EventLoop> programs_;
    std::uint64_t next_script_{0};
};

}  // namespace nl::agent
