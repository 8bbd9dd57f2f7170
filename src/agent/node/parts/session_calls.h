#pragma once
// Handles server calls on the node's session: files, logs, statistics and exec (drivers/reads.h),
// host volumes, and agent calls (agent_calls.h). Each task-related call has a thread.
//
// The owner calls open(), and calls the stop methods after the node's loop has stopped. Storage,
// usage and programs must remain valid until stop_reads().

#include "agent/node/parts/agent_calls.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_session.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/node_storage.h"
#include "agent/node/parts/task_programs.h"
#include "agent/node/parts/task_table.h"
#include "agent/node/parts/task_usage.h"
#include "agent/node/parts/usage_recorder.h"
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
        const NodeDrivers* drivers;
        UsageRecorder* history;
    };

    explicit SessionCalls(const Needs& needs) : needs_(needs) {}

    void open();
    /// Cancels all calls without waiting.
    void cancel_reads();
    void stop_agent_calls() { agent_calls_.reset(); }
    /// Joins the call threads.
    void stop_reads() { reads_.reset(); }

    /// Abandons open calls after a disconnection. Thread-safe while the session runs.
    void session_lost();

    // The following methods must be called on the loop.

    void serve(const client::ReadCall& read);
    void cancel(const protocol::CallCancel& cancel);
    void credit(const protocol::Credit& credit);
    void input(protocol::CallInput input);

private:
    /// Returns true if this was a volume call.
    bool serve_volume(const client::ReadCall& read);
    void serve_engine(const client::ReadCall& read);
    Result<void> serve_outputs(
        const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
    ) const;
    /// These send a call's response items and its final result to the server. Thread-safe.
    void send_item(std::uint64_t call, Bytes item) const;
    void end_call(std::uint64_t call, const Result<void>& result) const;

    Needs needs_;
    std::unique_ptr<drivers::Reads> reads_;
    std::unique_ptr<AgentCalls> agent_calls_;
};

}  // namespace nl::agent
