#pragma once
// What becomes of the output of tasks on a node beyond the log files themselves: logs of
// allocations that are gone are kept (drivers/logs/logs_catalog.h), and lines are forwarded to
// receivers, one thread for each (log_forwarding_worker.h). The block client { logs } says how.
// Owned by the node's host; every function may be called from any thread, besides open, start and
// stop.

#include "agent/log_forwarding/log_forwarding_settings.h"
#include "api/cluster/metrics.h"
#include "base/uuid.h"
#include "base/value.h"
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
        /// Below it each allocation has its directory.
        std::string alloc_root;
        /// Has the positions of what was sent.
        std::string state_dir;
        std::string node;
        std::string node_name;
        /// The block client { logs }.
        ValueMap logs;
        /// Whether nothing will be written to the task's logs any more. Any thread.
        std::function<bool(const Uuid& alloc, const std::string& task)> task_is_dead;
    };

    /// Errors: as log_settings.
    static Result<std::unique_ptr<LogForwarding>> open(Options options);
    LogForwarding(const LogForwarding&) = delete;
    LogForwarding& operator=(const LogForwarding&) = delete;
    ~LogForwarding();

    void start();
    /// What was not sent is sent after the next start.
    void stop();
    /// What cannot be read changes nothing, and the log says why.
    void reload(const ValueMap& logs);

    /// An allocation's tasks may begin to write. Null is nobody.
    void begin(const model::Allocation* alloc);
    /// Its directory will be removed.
    void leave(const Uuid& alloc) const { catalog_.leave(alloc); }
    /// Takes the logs out of the directory of an allocation, which goes next.
    void keep(const Uuid& alloc);
    std::string kept_dir(const Uuid& alloc) const { return catalog_.kept_dir(alloc); }
    std::vector<protocol::KeptLogs> find(const protocol::CallRequest& asked) const {
        return catalog_.find(asked);
    }
    bool forwards() const { return catalog_.forwards(); }
    void add_metrics(api::Metrics& metrics, const std::string& host) const;

private:
    using Workers = std::vector<std::shared_ptr<LogWorker>>;

    explicit LogForwarding(Options options, LogSettings settings);
    /// Those of now: nobody waits for them with the lock held.
    Workers workers() const {
        const std::lock_guard lock(mutex_);
        return workers_;
    }
    /// Begins what is new, ends what is gone, and leaves alone what is as it was.
    void apply(LogSettings settings);
    std::string positions_of(const std::string& receiver) const;
    void tend();

    Options options_;
    drivers::LogCatalog catalog_;
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    LogSettings settings_;
    drivers::OpenLogFiles open_files_;
    Workers workers_;
    bool started_{false};
    bool stopping_{false};
    /// Removes what is over: kept logs of old allocations, rotated files that were sent.
    std::thread tending_;
};

}  // namespace nl::agent
