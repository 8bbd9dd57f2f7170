#pragma once
// What a server asks of a node about the agent itself: its log, its machine, and the node's
// identity. Lives on the client's loop; a reader of the log that does not keep up loses lines and
// is told how many.

#include "agent/http/api_backend.h"
#include "base/bytes.h"
#include "base/error.h"
#include "io/loop.h"
#include "protocol/node_calls.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace nl::agent {

class AgentCalls {
public:
    struct Options {
        std::string data_dir;
        std::function<void(std::uint64_t call, Bytes item)> on_item;
        /// Last, once; not after a cancel.
        std::function<void(std::uint64_t call, Result<void> result)> on_end;
    };
    /// Lines that wait for one reader, and their bytes.
    static constexpr std::int64_t kLinesMax = 1024;
    static constexpr std::size_t kWaitingBytesMax = 1U << 20;

    AgentCalls(io::EventLoop& loop, Options options);
    ~AgentCalls();
    AgentCalls(const AgentCalls&) = delete;
    AgentCalls& operator=(const AgentCalls&) = delete;

    /// False: the call is about something else.
    bool serve(std::uint64_t call, const protocol::CallRequest& request);
    void credit(std::uint64_t call, std::uint64_t bytes);
    void cancel(std::uint64_t call);
    void cancel_all();

private:
    struct Follower;

    /// The node's identity, after it has taken the offered one if its own is due or missing.
    Bytes identity(const protocol::CallRequest& request);
    /// What was logged before; `origin` is "file" or "journal", `path` the journal's unit, `offset`
    /// how far back in nanoseconds.
    void export_log(std::uint64_t call, const protocol::CallRequest& request);
    void follow_log(std::uint64_t call, const protocol::CallRequest& request);
    void take(Follower& follower, const std::string& line);
    void flush(Follower& follower);

    io::EventLoop& loop_;
    Options options_;
    std::map<std::uint64_t, std::shared_ptr<Follower>> followers_;
    std::map<std::uint64_t, std::shared_ptr<Running>> exports_;
    std::string identity_;
    std::int64_t identity_due_{0};
};

}  // namespace nl::agent
