#include "drivers/logs/logs_cursor.h"

#include "drivers/files/task_paths.h"
#include "drivers/logs/logs_files.h"
#include "io/unique_fd.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>

namespace nl::drivers {
namespace {

/// Longer than the timestamp granularity of file systems.
constexpr Duration kClockTick = milliseconds(100);
/// Directories to search, in order. Files move only from the first to the second.
constexpr const char* kLogDirectories[] = {"alloc/logs", supervisor::kUnsentDir};

/// Opens a log file in either directory. Returns an invalid handle if it is not found.
io::UniqueFd open_log(
    const std::string& alloc_dir, const std::string& stream, std::int64_t number
) {
    for (const char* directory : kLogDirectories) {
        const std::string path =
            std::string(directory) + "/" + stream + "." + std::to_string(number);
        // O_NONBLOCK avoids blocking on a FIFO that the task has put there.
        const auto fd = open_beneath(alloc_dir, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0);
        struct stat info{};
        if (fd && fstat(*fd, &info) == 0 && S_ISREG(info.st_mode)) {
            return io::UniqueFd(*fd);
        }
        if (fd) {
            close(*fd);
        }
    }
    return io::UniqueFd(-1);
}

/// Returns the stream's files in one directory, sorted by number.
std::vector<LogFile> files_in(
    const std::string& alloc_dir, const char* directory, const std::string& stream
) {
    const auto fd = open_beneath(alloc_dir, directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0);
    if (!fd) {
        return {};
    }
    const io::UniqueFd dir(*fd);
    std::vector<LogFile> out = log_files(dir.get(), {stream.substr(0, stream.rfind('.'))});
    std::erase_if(out, [&](const LogFile& file) { return file.stream != stream; });
    return out;
}

/// All files of the stream, by number.
std::vector<LogFile> files_of(const std::string& alloc_dir, const std::string& stream) {
    std::vector<LogFile> out;
    for (const char* directory : kLogDirectories) {
        std::ranges::move(files_in(alloc_dir, directory, stream), std::back_inserter(out));
    }
    std::ranges::sort(out, {}, &LogFile::number);
    return out;
}

std::optional<LogFile> newest_of(const std::string& alloc_dir, const std::string& stream) {
    for (const char* directory : kLogDirectories) {
        if (const auto files = files_in(alloc_dir, directory, stream); !files.empty()) {
            return files.back();
        }
    }
    return std::nullopt;
}

WallTime changed_at(const struct stat& info) {
    return {info.st_mtim.tv_sec * 1'000'000'000 + info.st_mtim.tv_nsec};
}

/// Returns the longest length up to `most` that does not split a UTF-8 character.
std::size_t utf8_chunk_length(std::string_view text, std::size_t most) {
    std::size_t end = most;
    while (end > 0 && most - end < 4 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) {
        --end;
    }
    return end == 0 || (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80 ? most : end;
}

}  // namespace

struct LogCursor::File {
    File(io::UniqueFd opened, std::int64_t of) : handle(std::move(opened)), number(of) {}
    File(const File&) = delete;
    File& operator=(const File&) = delete;
    ~File() {
        if (counted != nullptr) {
            counted->give_back();
        }
    }

    io::UniqueFd handle;
    std::int64_t number;
    ino_t inode{};
    /// File status cached by refresh_newest for the next read.
    struct Seen {
        std::int64_t size;
        WallTime changed;
    };
    std::optional<Seen> seen;
    OpenLogFiles* counted{};
};

LogCursor::LogCursor(
    std::string stream, LogPosition at, std::int64_t file_bytes, OpenLogFiles* open
)
    : stream_(std::move(stream)),
      at_(at),
      file_bytes_(std::max<std::int64_t>(file_bytes, 1)),
      open_(open) {}

LogCursor::LogCursor(LogCursor&&) noexcept = default;
LogCursor& LogCursor::operator=(LogCursor&&) noexcept = default;
LogCursor::~LogCursor() = default;

std::string LogCursor::path_of(const std::string& alloc_dir, std::int64_t number) const {
    return alloc_dir + "/alloc/logs/" + stream_ + "." + std::to_string(number);
}

bool LogCursor::look(const std::string& alloc_dir, WallTime now) {
    const LogPosition before = end_;
    struct stat info{};
    if (end_.file < 0) {
        // Most tasks never write to one of their streams, so list the directory only if it has
        // changed.
        struct stat directory{};
        const bool there = stat((alloc_dir + "/" + kLogDirectories[0]).c_str(), &directory) == 0;
        const WallTime changed = changed_at(directory);
        if ((there && changed == without_files_) ||
            (!there && stat(alloc_dir.c_str(), &info) != 0)) {
            return false;
        }
        const std::optional<LogFile> newest = newest_of(alloc_dir, stream_);
        if (!newest) {
            // A change within the same clock tick would not update the mtime.
            without_files_ = there && now - changed > kClockTick ? changed : WallTime{};
            return false;
        }
        end_ = {newest->number, newest->size};
        // The data was written earlier, and the mtime is the best estimate.
        now = std::min(now, newest->changed);
    } else {
        // A stat by path is cheap. Symlinks are harmless here, because reads use a confined open.
        while (stat(path_of(alloc_dir, end_.file + 1).c_str(), &info) == 0) {
            ++end_.file;
        }
        if (stat(path_of(alloc_dir, end_.file).c_str(), &info) == 0) {
            end_.offset = info.st_size;
        } else if (const auto newest = newest_of(alloc_dir, stream_)) {
            // Rotation removed this file and possibly later ones, so list the directory to find the
            // newest.
            end_ = std::max(end_, LogPosition{newest->number, newest->size});
        }
        if (held_ && (held_->number != end_.file || held_->inode != info.st_ino)) {
            held_.reset();
        }
    }
    if (held_) {
        held_->seen.reset();
    }
    note_end(before, now);
    return end_.file > std::max<std::int64_t>(before.file, 0);
}

bool LogCursor::refresh_newest(const std::string& alloc_dir, WallTime now) {
    struct stat info{};
    if (end_.file < 0 || (held_ ? fstat(held_->handle.get(), &info)
                                : stat(path_of(alloc_dir, end_.file).c_str(), &info)) != 0) {
        return look(alloc_dir, now);
    }
    const LogPosition before = end_;
    end_.offset = info.st_size;
    if (held_) {
        held_->seen = {info.st_size, changed_at(info)};
    }
    note_end(before, now);
    return false;
}

void LogCursor::note_end(LogPosition before, WallTime now) {
    if (end_ == before) {
        return;
    }
    if (marks_.size() >= kMarksMax) {
        // Drop every second mark, which makes the timestamps of old unread data less precise.
        for (std::size_t i = 0; i < marks_.size(); ++i) {
            marks_.erase(marks_.begin() + static_cast<std::ptrdiff_t>(i));
        }
    }
    marks_.push_back({end_, now});
}

WallTime LogCursor::time_of(LogPosition end, WallTime file_changed) const {
    const auto mark = std::ranges::find_if(marks_, [&](const Mark& one) { return end <= one.end; });
    return mark == marks_.end() ? file_changed : std::min(mark->time, file_changed);
}

std::vector<LogLine> LogCursor::read(
    const std::string& alloc_dir, std::size_t max_bytes, std::size_t line_bytes, bool ended
) {
    std::vector<LogLine> out;
    LogPosition next = at_;
    std::size_t taken = 0;
    std::string buffer;
    while (taken < max_bytes && next.file <= end_.file) {
        auto file =
            held_ && held_->number == next.file
                ? std::move(held_)
                : std::make_unique<File>(open_log(alloc_dir, stream_, next.file), next.file);
        struct stat info{};
        auto seen = std::exchange(file->seen, std::nullopt);
        if (!seen && file->handle && fstat(file->handle.get(), &info) == 0) {
            file->inode = info.st_ino;
            seen = {info.st_size, changed_at(info)};
        }
        if (!seen) {
            const std::vector<LogFile> files = files_of(alloc_dir, stream_);
            const auto later = std::ranges::find_if(files, [&](const LogFile& one) {
                return one.number >= next.file;
            });
            if (later == files.end() || later->number == next.file) {
                // The file exists but cannot be opened (too many open files), so it is not lost.
                break;
            }
            lost_ +=
                std::max<std::int64_t>((later->number - next.file) * file_bytes_ - next.offset, 0);
            next = {later->number, 0};
            // Avoid counting the loss again if the caller does not consume these lines.
            at_ = out.empty() ? next : at_;
            continue;
        }
        // Nothing is added to a file once there is a newer one.
        const bool complete = next.file < end_.file;
        if (seen->size < next.offset) {
            next.offset = seen->size;
        }
        buffer.resize(std::min(
            std::max(max_bytes - taken, line_bytes + 1),
            static_cast<std::size_t>(seen->size - next.offset) + 1
        ));
        const ssize_t got = pread(file->handle.get(), buffer.data(), buffer.size(), next.offset);
        if (got < 0) {
            break;
        }
        const bool to_end = next.offset + got >= seen->size;
        std::string_view rest(buffer.data(), static_cast<std::size_t>(got));
        const auto take = [&](std::size_t text, std::size_t with_end) {
            next.offset += static_cast<std::int64_t>(with_end);
            out.push_back({std::string(rest.substr(0, text)), time_of(next, seen->changed), next});
            rest.remove_prefix(with_end);
            taken += with_end;
        };
        while (!rest.empty()) {
            const std::size_t end = rest.substr(0, line_bytes + 1).find('\n');
            if (end != std::string_view::npos) {
                take(end, end + 1);
            } else if (rest.size() > line_bytes) {
                const std::size_t chunk = utf8_chunk_length(rest, line_bytes);
                take(chunk, chunk);
            } else if (to_end && (complete || ended)) {
                take(rest.size(), rest.size());
            } else {
                break;
            }
        }
        if (!complete && (file->counted != nullptr || (open_ != nullptr && open_->take()))) {
            file->counted = open_;
            held_ = std::move(file);
        }
        if (!rest.empty() || !complete) {
            break;
        }
        if (to_end) {
            next = {next.file + 1, 0};
            if (!out.empty()) {
                out.back().next = next;
            } else {
                at_ = next;
            }
        }
    }
    return out;
}

void LogCursor::stop_holding_files() {
    held_.reset();
    open_ = nullptr;
}

void LogCursor::advance(LogPosition to) {
    at_ = std::max(at_, to);
    while (marks_.size() > 1 && marks_.front().end <= at_) {
        marks_.pop_front();
    }
}

std::int64_t LogCursor::bytes_left() const {
    return has_more() ? (end_.file - at_.file) * file_bytes_ + end_.offset - at_.offset : 0;
}

}  // namespace nl::drivers
