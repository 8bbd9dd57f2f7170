#pragma once
// Servers that are not named but asked for: retry_join = ["exec=PROGRAM ARGUMENTS"], whose output
// is their addresses, and "provider=aws ..." (docs/configuration.md says which of those are known).
// A thread asks until the agent has found its cluster.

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

/// Whether this entry of retry_join is a question and no address.
inline bool is_discovery(const std::string& entry) {
    return entry.starts_with("exec=") || entry.starts_with("provider=");
}

/// What one such entry gives: addresses, without a port as a rule. May take long. Errors:
/// Unimplemented for a provider that is not known here; else why it failed.
Result<std::vector<std::string>> discover_servers(const std::string& entry);

class Discovery {
public:
    struct Options {
        std::vector<std::string> entries;
        /// For addresses without one.
        std::int64_t port{0};
        Duration interval = seconds(30);
        /// True once there is nothing left to find. The thread's.
        std::function<bool()> joined;
        /// "host:port" each. The thread's.
        std::function<void(std::vector<std::string>)> on_found;
    };

    /// Asks at once.
    explicit Discovery(Options options);
    /// Waits for what is being asked, which is bounded in time.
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
