#pragma once
// Makes Ctrl-C stop a job. A command that went on writing to the user's directory would collide
// with the next attempt.

#include "cli/context.h"

#include <functional>
#include <string>
#include <thread>
#include <vector>

namespace nl::cli {

/// Only one may exist at a time. A second signal ends the process at once.
class StopOnInterrupt {
public:
    /// Defers SIGINT and SIGTERM, so that none is lost while the job is being registered. A job
    /// that needs its terminal is also stopped by SIGHUP.
    explicit StopOnInterrupt(bool needs_terminal = false);
    /// Ends the process with the signal, if one has arrived.
    ~StopOnInterrupt();
    StopOnInterrupt(const StopOnInterrupt&) = delete;
    StopOnInterrupt& operator=(const StopOnInterrupt&) = delete;

    /// Stops the job once a signal has arrived. `context` must outlive this object.
    void watch(const Context& context, std::string job);
    /// Instead, calls `stop` with the signal, on another thread.
    void on_signal(std::function<void(int)> stop);
    static bool has_signal();

private:
    std::vector<int> handled_;
    std::thread stopper_;
};

}  // namespace nl::cli
