#pragma once
// Copies the standard output and the standard error of a task to those of this process, while the
// task runs. After a broken connection, it continues where it was.

#include "cli/context.h"
#include "cli/follow/task_log.h"

#include <array>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace nl::cli {

class LogRelay {
public:
    /// Starts a thread with its own connection for each stream, in the region and namespace of
    /// `where`. `out` receives the standard output, and `err` the standard error unless it is
    /// empty.
    LogRelay(
        const Context& context,
        const ApiSettings& where,
        const std::string& alloc,
        const std::string& task,
        LogSink out,
        LogSink err = {}
    );
    /// Abandons the output that has not been copied.
    ~LogRelay();
    LogRelay(const LogRelay&) = delete;
    LogRelay& operator=(const LogRelay&) = delete;

    /// Copies the rest of the output of the task, which has exited. Call it at most once. Errors:
    /// the log cannot be read, or the node deleted a part of it first.
    Result<void> finish();

private:
    enum class Phase : unsigned char { Following, Finishing, Abandoned };
    struct Stream {
        LogCursor cursor;
        LogSink sink;
        std::unique_ptr<Api> api{};
        Result<void> result{};
        std::thread thread{};
    };

    void enter(Phase phase);
    /// Returns the phase, as soon as it is no longer Following or `time` has passed.
    Phase phase_within(Duration time);
    void relay(Stream& stream);

    const Context& context_;
    std::mutex mutex_;
    std::condition_variable changed_;
    Phase phase_{Phase::Following};
    std::array<Stream, 2> streams_;
};

}  // namespace nl::cli
