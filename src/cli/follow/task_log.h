#pragma once
// Reads and follows the output of one task.

#include "cli/requests/api.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace nl::cli {

struct TaskLog {
    std::string alloc;
    std::string task;
    /// "stdout" or "stderr".
    std::string type;
};

/// Returns all that the task has written so far.
Result<std::string> read_task_log(Api& api, const TaskLog& log);
/// Returns its last bytes, or "" if they cannot be read.
std::string log_tail_for_display(Api& api, const TaskLog& log, std::int64_t bytes);

using LogSink = std::function<void(std::string_view)>;

/// A position in a log. Each call continues where the last one ended, however it ended.
class LogCursor {
public:
    /// Starts at the oldest byte, or `from_end` bytes before the end.
    explicit LogCursor(TaskLog log, std::optional<std::int64_t> from_end = {})
        : log_(std::move(log)), from_end_(from_end) {}

    /// Copies up to the current end or, with `follows`, until the task exits. It reconnects after a
    /// temporary failure, as after a change of leader.
    Result<void> copy(const Environment& env, Api& api, bool follows, const LogSink& sink);
    /// As copy(), but with one request, which ends early when `continues` returns false.
    Result<void> copy_once(
        Api& api, bool follows, const LogSink& sink, const std::function<bool()>& continues
    );
    /// Returns true if the node has deleted a part of the log before it was copied.
    bool has_gap() const { return has_gap_; }

private:
    TaskLog log_;
    /// Set until the first bytes show which position that is.
    std::optional<std::int64_t> from_end_;
    /// The number of the log file that is being copied, and the position in it.
    std::int64_t file_{};
    std::int64_t offset_{};
    /// An offset in a request counts from the oldest file, so it is useless after a rotation.
    bool has_rotated_{};
    bool has_gap_{};
};

}  // namespace nl::cli
