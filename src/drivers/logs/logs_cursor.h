#pragma once
// How far one stream of a task was read, and what comes next: lines out of files that are rotated,
// moved aside (supervisor/log_hold.h) or given up while they are read. The caller says where the
// allocation's directory is; one thread.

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

/// Bytes of file `file` that are done with; all files before it are.
struct LogPosition {
    std::int64_t file{};
    std::int64_t offset{};
    friend constexpr auto operator<=>(const LogPosition&, const LogPosition&) = default;
};

struct LogLine {
    /// Without its end. A long one comes in several pieces.
    std::string text;
    /// When it was seen first, as exactly as files tell.
    WallTime time;
    /// Where to go on after it.
    LogPosition next;
};

/// How many log files cursors may keep open between reads: of a task that writes now and then, half
/// the work is to find its file. Any thread.
class OpenLogFiles {
public:
    explicit OpenLogFiles(std::size_t most) : most_(most) {}
    OpenLogFiles(const OpenLogFiles&) = delete;
    OpenLogFiles& operator=(const OpenLogFiles&) = delete;

    /// False: no more.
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
    /// Points in time that are remembered of what was not read yet.
    static constexpr std::size_t kMarksMax = 128;

    /// `stream`: "web.stdout". `file_bytes`: the size at which its files are rotated. `open`:
    /// outlives this; null: no file stays open.
    LogCursor(
        std::string stream, LogPosition at, std::int64_t file_bytes, OpenLogFiles* open = nullptr
    );
    LogCursor(LogCursor&&) noexcept;
    LogCursor& operator=(LogCursor&&) noexcept;
    ~LogCursor();

    /// Finds out what there is. True if a file began since the last look.
    bool look(const std::string& alloc_dir, WallTime now);
    /// The same, in less time, when no file has come or gone since the last look.
    bool look_at_newest(const std::string& alloc_dir, WallTime now);
    /// Whether all that is left is in a file that stays open: then look_at_newest and read need no
    /// directory, which may be given as "".
    bool is_open() const { return held_ != nullptr && at_.file == end_.file; }
    /// Everything up to now is of no interest. After a look.
    void skip_to_end() { at_ = std::max(at_, end_); }

    /// The next lines, up to about `max_bytes` of them, in pieces of `line_bytes` at most. A last
    /// line without its end waits, unless the stream has `ended`. Nothing is done with until
    /// `advance`.
    std::vector<LogLine> read(
        const std::string& alloc_dir, std::size_t max_bytes, std::size_t line_bytes, bool ended
    );
    void advance(LogPosition to);

    const std::string& stream() const { return stream_; }
    LogPosition at() const { return at_; }
    /// Whether the last look has seen something that comes after the position.
    bool has_more() const { return at_ < end_; }
    /// About; exact while there is one file.
    std::int64_t bytes_left() const;
    /// Bytes that were gone before they were read, about, since the last call.
    std::int64_t take_lost() { return std::exchange(lost_, 0); }

private:
    struct Mark {
        LogPosition end;
        WallTime time;
    };
    struct File;
    /// Where it is unless rotation has moved it.
    std::string path_of(const std::string& alloc_dir, std::int64_t number) const;
    void note_end(LogPosition before, WallTime now);
    WallTime time_of(LogPosition end, WallTime file_changed) const;

    std::string stream_;
    LogPosition at_;
    std::int64_t file_bytes_;
    /// The end of the newest file, as last seen.
    LogPosition end_{-1, 0};
    /// When the directory had last changed while it had no file of the stream; zero if unknown.
    WallTime without_files_;
    std::deque<Mark> marks_;
    std::int64_t lost_{0};
    OpenLogFiles* open_;
    /// The newest file, if it stays open: older ones may be given up, and would keep their room.
    std::unique_ptr<File> held_;
};

}  // namespace nl::drivers
