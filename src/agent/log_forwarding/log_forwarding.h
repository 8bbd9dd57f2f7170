#pragma once
// Retains the logs of removed allocations (drivers/logs/logs_catalog.h) and forwards task output,
// with one thread per receiver (log_forwarding_worker.h). Configured by client { logs }.
// Thread-safe except for open, start and stop.

#include "agent/config/features/log_forwarding_settings.h"
#include "api/metrics.h"
#include "base/uuid.h"
#include "base/value.h"
#include "drivers/logs/deleted_logs.h"
#include "drivers/logs/logs_catalog.h"
#include "drivers/logs/logs_cursor.h"
#include "model/allocation/allocation.h"
#include "protocol/node_calls.h"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace nl::agent {

class LogWorker;

class LogForwarding {
public:
    struct Options {
        /// The parent of all allocation directories.
        std::string alloc_root;
        /// The directory that stores the log forwarding positions.
        std::string state_dir;
        std::string node;
        std::string node_name;
        /// The block client { logs }.
        ValueMap logs;
        /// Returns true if the task will write no more logs. May be called on any thread.
        std::function<bool(const Uuid& alloc, const std::string& task)> task_is_dead;
        /// As in drivers::disk_level().
        std::optional<std::uint64_t> min_free_bytes{};
        /// Asks the node to remove finished allocations, whose logs can be deleted only then. It is
        /// called on the cleanup thread.
        std::function<void()> collect_allocs{};
    };

    /// Sets up log retention and forwarding from `options`. Errors: those of log_settings.
    static Result<std::unique_ptr<LogForwarding>> open(Options options);
    LogForwarding(const LogForwarding&) = delete;
    LogForwarding& operator=(const LogForwarding&) = delete;
    ~LogForwarding();

    void start();
    /// Stops forwarding. Unsent lines are sent after the next start.
    void stop();
    /// Applies a new configuration. An invalid one is logged and ignored.
    void reload(const ValueMap& logs);

    /// Starts tracking an allocation's logs. Does nothing for null.
    void begin(const model::Allocation* alloc);
    /// Notes that the allocation's directory will be removed.
    void leave(const Uuid& alloc) const { catalog_.leave(alloc); }
    /// Moves the logs out of an allocation directory that is about to be removed.
    void keep(const Uuid& alloc);
    std::string retained_dir(const Uuid& alloc) const { return catalog_.retained_dir(alloc); }
    std::vector<protocol::KeptLogs> find(const protocol::CallRequest& request) const {
        return catalog_.find(request);
    }
    const drivers::DeletedLogs& deleted() const { return deleted_; }
    bool forwards() const { return catalog_.forwards(); }
    void add_metrics(api::Metrics& metrics, const std::string& host) const;

private:
    using Workers = std::vector<std::shared_ptr<LogWorker>>;

    explicit LogForwarding(Options options, LogSettings settings);
    /// Returns a copy of the worker list, so that callers never wait on a worker while holding the
    /// lock.
    Workers workers() const {
        const std::lock_guard lock(mutex_);
        return workers_;
    }
    /// Starts and stops workers to match the settings, leaving unchanged ones running.
    void apply(LogSettings settings);
    std::string positions_of(const std::string& receiver) const;
    void tend();
    /// If the disk is nearly too full for the node to take work, has finished allocations removed.
    /// Returns how many bytes of retained logs should go as well.
    std::int64_t relieve_disk();

    Options options_;
    drivers::LogCatalog catalog_;
    drivers::DeletedLogs deleted_{options_.state_dir + "/deleted_logs"};
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    LogSettings settings_;
    drivers::OpenLogFiles open_files_;
    Workers workers_;
    bool started_{false};
    bool stopping_{false};
    /// Only the cleanup thread uses this.
    bool is_disk_full_{false};
    /// Removes expired logs, and rotated files that have been sent.
    std::thread cleanup_thread_;
};

}  // namespace nl::agent
