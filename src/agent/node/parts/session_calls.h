#pragma once
// Answers what a server asks over the node's session: files, logs, statistics and programs
// (drivers/reads.h), host volumes, and the agent itself (agent_calls.h).
//
// Owns: the calls that are open; those about tasks have a thread each.
// Needs: the node's loop and session, the task table, and until stop_reads() storage, usage and
// programs.
// Threads: open() and the stops are the owner's, the stops after the node's loop has stopped. The
// others say their own.

#include "agent/node/parts/agent_calls.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_session.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/node_storage.h"
#include "agent/node/parts/task_programs.h"
#include "agent/node/parts/task_table.h"
#include "agent/node/parts/task_usage.h"
#include "drivers/reads.h"

#include <cstdint>
#include <functional>
#include <memory>

namespace nl::agent {

class SessionCalls {
public:
    struct Needs {
        const NodeSetup* setup;
        NodeLoop* loop;
        NodeSession* session;
        const TaskTable* tasks;
        NodeStorage* storage;
        const TaskUsage* usage;
        const TaskPrograms* programs;
    };

    explicit SessionCalls(const Needs& needs) : needs_(needs) {}

    void open();
    /// Tells the threads of calls to end, and does not wait for them.
    void cancel_reads();
    void stop_agent_calls() { agent_calls_.reset(); }
    /// Waits for the threads of calls.
    void stop_reads() { reads_.reset(); }

    /// Any thread, while the session runs: nobody waits for what is open.
    void session_lost();

    // On the loop.

    void serve(const client::ReadCall& read);
    void cancel(const protocol::CallCancel& cancel);
    void credit(const protocol::Credit& credit);
    void input(protocol::CallInput input);

private:
    /// True if it was about a volume.
    bool serve_volume(const client::ReadCall& read);
    Result<void> serve_outputs(
        const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
    ) const;
    /// Any thread.
    void send_item(std::uint64_t call, Bytes item) const;
    void end_call(std::uint64_t call, const Result<void>& result) const;

    Needs needs_;
    std::unique_ptr<drivers::Reads> reads_;
    std::unique_ptr<AgentCalls> agent_calls_;
};

}  // namespace nl::agent
