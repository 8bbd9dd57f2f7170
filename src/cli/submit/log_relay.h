#pragma once
// Copies the standard output and the standard error of a task to those of this process, while the
// task runs. After a broken connection, it continues where it was.

#include "cli/context.h"

#include <array>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace nl::cli {

class LogRelay {
public:
    /// Starts a thread with its own connection for each stream.
    LogRelay(const Context& context, std::string alloc, std::string task);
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
        const char* type{};
        std::unique_ptr<Api> api{};
        /// The number of the log file that is being copied, and the bytes copied from it.
        std::int64_t file{};
        std::int64_t offset{};
        /// An offset in a request counts from the oldest file, so it is useless after a rotation.
        bool has_rotated{};
        bool has_gap{};
        Result<void> result{};
        std::thread thread{};
    };

    void enter(Phase phase);
    /// Returns the phase, as soon as it is no longer Following or `time` has passed.
    Phase phase_within(Duration time);
    void relay(Stream& stream);
    Result<void> copy(Stream& stream, Phase phase);

    const Context& context_;
    const std::string alloc_;
    const std::string task_;
    std::mutex mutex_;
    std::condition_variable changed_;
    Phase phase_{Phase::Following};
    std::array<Stream, 2> streams_;
};

}  // namespace nl::cli
