#pragma once
// Server discovery for the retry_join entries "exec=PROGRAM ARGUMENTS" and "provider=aws ..."
// (docs/reference/configuration.md). A thread polls until the agent has joined a cluster.

#include "base/error.h"
#include "base/time.h"

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace nl::agent {

/// Returns true if a retry_join entry is a discovery query instead of an address.
inline bool is_discovery(const std::string& entry) {
    return entry.starts_with("exec=") || entry.starts_with("provider=");
}

/// Runs a query and returns addresses, usually without ports. May be slow. Errors: Unimplemented
/// for an unknown provider, or the query's error.
Result<std::vector<std::string>> discover_servers(const std::string& entry);

class Discovery {
public:
    struct Options {
        std::vector<std::string> entries;
        /// The port for discovered addresses that do not include one.
        std::int64_t port{0};
        Duration interval = seconds(30);
        /// Returns true when discovery can stop. Called on the discovery thread.
        std::function<bool()> joined;
        /// Receives "host:port" addresses on the discovery thread.
        std::function<void(std::vector<std::string>)> on_found;
    };

    /// Starts the first query immediately.
    explicit Discovery(Options options);
    /// Waits for the current query, which has a timeout.
    ~Discovery();
    Discovery(const Discovery&) = delete;
    Discovery& operator=(const Discovery&) = delete;

private:
    void run();

    Options options_;
    std::mutex mutex_;
    std::condition_variable wake_;
    bool stopping_{false};
    std::thread thread_;
};

}  // namespace nl::agent
