#pragma once
// Reads lines from one task log stream and tracks the position, while files are rotated, set aside
// (supervisor/log_hold.h) or deleted. The caller supplies the allocation directory. Not
// thread-safe.

#include "base/time.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {

/// A position in a log stream. All earlier files and `offset` bytes of `file` have been consumed.
struct LogPosition {
    std::int64_t file{};
    std::int64_t offset{};
    friend constexpr auto operator<=>(const LogPosition&, const LogPosition&) = default;
};

struct LogLine {
    /// The line without its newline. Long lines are split into several entries.
    std::string text;
    /// The approximate time at which the line was first seen.
    WallTime time;
    /// The position after this line.
    LogPosition next;
};

/// Limits how many log files cursors keep open between reads. For a task that writes rarely,
/// opening the file is half the work. Thread-safe.
class OpenLogFiles {
public:
    explicit OpenLogFiles(std::size_t most) : most_(most) {}
    OpenLogFiles(const OpenLogFiles&) = delete;
    OpenLogFiles& operator=(const OpenLogFiles&) = delete;

    /// Reserves a slot. Returns false if the limit is reached.
    bool take() {
        if (count_.fetch_add(1) < most_) {
            return true;
        }
        give_back();
        return false;
    }
    void give_back() { count_.fetch_sub(1); }
    std::size_t count() const { return count_; }

private:
    std::size_t most_;
    std::atomic<std::size_t> count_{0};
};

class LogCursor {
public:
    /// The maximum number of timestamps recorded for unread data.
    static constexpr std::size_t kMarksMax = 128;

    /// `stream` is a name such as "web.stdout", and `file_bytes` is the rotation size. `open` must
    /// outlive the cursor. If it is null, no file stays open.
    LogCursor(
        std::string stream, LogPosition at, std::int64_t file_bytes, OpenLogFiles* open = nullptr
    );
    LogCursor(LogCursor&&) noexcept;
    LogCursor& operator=(LogCursor&&) noexcept;
    ~LogCursor();

    /// Checks for new data. Returns true if a new file has appeared since the last check.
    bool look(const std::string& alloc_dir, WallTime now);
    /// A faster check for new data, for use when no file has been created or removed.
    bool refresh_newest(const std::string& alloc_dir, WallTime now);
    /// Returns true if all unread data is in an open file. In that case, refresh_newest and read
    /// accept an empty directory argument.
    bool is_open() const { return held_ != nullptr && at_.file == end_.file; }
    /// Skips all data found by the last check.
    void skip_to_end() { at_ = std::max(at_, end_); }

    /// Returns about `max_bytes` of lines, splitting lines longer than `line_bytes`. An
    /// unterminated last line is returned only if `ended` is set. Call `advance` to consume the
    /// lines.
    std::vector<LogLine> read(
        const std::string& alloc_dir, std::size_t max_bytes, std::size_t line_bytes, bool ended
    );
    void advance(LogPosition to);
    /// Keeps no file open from now on, which leaves the limit to streams that are still written.
    void stop_holding_files();

    const std::string& stream() const { return stream_; }
    LogPosition at() const { return at_; }
    /// Returns true if the last check found unread data.
    bool has_more() const { return at_ < end_; }
    /// Estimates the unread bytes. The result is exact if there is only one file.
    std::int64_t bytes_left() const;
    /// Estimates the bytes that were deleted unread since the last call.
    std::int64_t take_lost() { return std::exchange(lost_, 0); }

private:
    struct Mark {
        LogPosition end;
        WallTime time;
    };
    struct File;
    /// Returns the path of a log file that rotation has not moved.
    std::string path_of(const std::string& alloc_dir, std::int64_t number) const;
    void note_end(LogPosition before, WallTime now);
    WallTime time_of(LogPosition end, WallTime file_changed) const;

    std::string stream_;
    LogPosition at_;
    std::int64_t file_bytes_;
    /// The end of the newest file, as last seen.
    LogPosition end_{-1, 0};
    /// The directory's mtime when it last had no files for this stream, or zero if unknown.
    WallTime without_files_;
    std::deque<Mark> marks_;
    std::int64_t lost_{0};
    OpenLogFiles* open_;
    /// The open log file, or null. Only the newest file stays open, because an open deleted file
    /// would still use disk space.
    std::unique_ptr<File> held_;
};

}  // namespace nl::drivers
