#pragma once
// What servers ask of a node over its session: files, logs, statistics, programs run beside tasks.
// One thread for each open
// call, which is simple, blocks where it must, and is bounded by the session's limit of calls; a
// follower sleeps on inotify, so a line is sent when it is written. Never more bytes than were
// granted. Frames and methods: protocol/node_session.h.

#include "client/driver.h"
#include "drivers/usage/host_stats.h"
#include "model/answers/overview.h"
#include "protocol/node_calls.h"

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace nl::drivers {

class Reads {
public:
    struct Options {
        /// Below it each allocation has its directory.
        std::string alloc_root;
        /// One item of an answer; any thread, in order for one call.
        std::function<void(std::uint64_t call, Bytes item)> on_item;
        /// Last, once.
        std::function<void(std::uint64_t call, Result<void> result)> on_end;
        /// Whether nothing will be written to the task's logs any more. Any thread.
        std::function<bool(const Uuid& alloc, const std::string& task)> task_is_dead;
        /// What the allocation's tasks use. Any thread.
        std::function<Result<model::AllocResourceUsage>(const Uuid& alloc, const std::string& task)>
            alloc_usage;
        /// What allocations have used (protocol/node_calls.h): `each` takes one after another,
        /// until it gives false. Any thread.
        std::function<void(
            const std::vector<std::string>& ids, const std::function<bool(model::AllocUsage)>& each
        )>
            usage_history;
        /// Starts a program beside a running task of the allocation. Any thread.
        std::function<Result<std::unique_ptr<client::ExecProcess>>(
            const Uuid& alloc,
            const std::string& task,
            const client::ExecSpec& spec,
            client::ExecHandlers handlers
        )>
            exec;
        std::function<WallTime()> wall;
        /// Calls about kept outputs (protocol/output_calls.h). Any thread, and blocks.
        std::function<Result<void>(
            const protocol::CallRequest& request, const std::function<bool(Bytes)>& send
        )>
            outputs{};
        /// The directory that has the logs of an allocation whose own is gone, "" for none. Any
        /// thread.
        std::function<std::string(const Uuid& alloc)> kept_logs{};
        /// Returns true if the node has deleted them to free its disk. Any thread.
        std::function<bool(const Uuid& alloc)> were_logs_deleted{};
        /// Answers CallMethod::KeptLogs. Any thread.
        std::function<std::vector<protocol::KeptLogs>(const protocol::CallRequest&)> find_kept{};
        /// Answers protocol::kListeningPorts. Any thread, and blocks.
        std::function<Result<Bytes>(const Uuid& alloc, const std::string& task)> listening{};
        /// Answers protocol::kUsageCall. Any thread, and blocks.
        std::function<Result<Bytes>(BytesView query)> recorded_usage{};
        /// As `exec`, for protocol::kPortForward and kCopyFiles. Null: there is nothing to relay.
        std::function<Result<std::unique_ptr<client::ExecProcess>>(
            const protocol::CallRequest& request, client::ExecHandlers handlers
        )>
            open_stream{};
    };

    explicit Reads(Options options);
    ~Reads();
    Reads(const Reads&) = delete;
    Reads& operator=(const Reads&) = delete;

    void open(std::uint64_t call, const protocol::CallRequest& request);
    void credit(std::uint64_t call, std::uint64_t bytes);
    /// More for a program that a call runs. A call whose input outgrows its bound is ended.
    void input(std::uint64_t call, Bytes data);
    void cancel(std::uint64_t call);
    void cancel_all();

private:
    struct Call;
    class Session;

    Result<void> run(Call& call);
    Result<void> list(Call& call);
    Result<void> stat_file(Call& call);
    Result<void> read_range(Call& call);
    Result<void> follow_file(Call& call);
    Result<void> follow_logs(Call& call);
    Result<void> run_program(Call& call);
    /// A file of the allocation, unless it is a secret. The caller closes it.
    Result<int> open_shown(const protocol::CallRequest& request, int flags) const;
    bool send(Call& call, Bytes item);
    bool send_frame(Call& call, const protocol::FileFrame& frame);
    std::string alloc_dir(const Uuid& alloc) const {
        return options_.alloc_root + "/" + alloc.str();
    }
    void reap();

    Options options_;
    HostStatsReader host_stats_;
    std::mutex host_mutex_;
    std::mutex mutex_;
    std::map<std::uint64_t, std::shared_ptr<Call>> calls_;
    std::map<std::uint64_t, std::thread> threads_;
    std::vector<std::uint64_t> finished_;
    std::uint64_t next_thread_{1};
    bool stopping_{false};
};

}  // namespace nl::drivers
