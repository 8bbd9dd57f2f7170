#include "drivers/engine/logs.h"

#include "base/time.h"
#include "io/clock.h"
#include "io/files.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <sstream>
#include <utility>

namespace nl::drivers {
namespace {

/// A frame: which stream, three zero bytes, length (big endian), then the entry.
constexpr std::size_t kFrameHeader = 8;
constexpr std::size_t kMaxEntry = std::size_t{16} << 20;
/// So much of a terminal's line comes at once, and the next part with a time of its own.
constexpr std::size_t kTerminalPart = std::size_t{16} << 10;
constexpr std::int64_t kSecond = 1'000'000'000;
/// How much is asked for again, for what the engine leaves out at the time asked for.
constexpr std::int64_t kOverlap = kSecond;

/// The length of the time before an entry's text, with the space after it; 0 if there is none.
std::size_t stamp_size(std::string_view entry) {
    const std::size_t space = entry.find(' ');
    return space != std::string_view::npos && space >= 20 && entry[10] == 'T' ? space + 1 : 0;
}

std::size_t frame_length(std::string_view header) {
    std::size_t length = 0;
    for (std::size_t i = 4; i < kFrameHeader; ++i) {
        length = length << 8 | static_cast<unsigned char>(header[i]);
    }
    return length;
}

std::string engine_time(std::int64_t unix_ns) {
    return fmt::format("{}.{:09d}", unix_ns / kSecond, unix_ns % kSecond);
}

}  // namespace

RotatedLog::RotatedLog(std::string prefix, std::int64_t max_files, std::int64_t max_bytes)
    : prefix_(std::move(prefix)),
      max_files_(std::max<std::int64_t>(max_files, 1)),
      max_bytes_(std::max<std::int64_t>(max_bytes, 4096)) {}

RotatedLog::~RotatedLog() {
    if (fd_ >= 0) {
        ::close(fd_);
    }
}

std::string RotatedLog::path(std::int64_t index) const {
    return fmt::format("{}.{}", prefix_, index);
}

void RotatedLog::open_newest() {
    const std::filesystem::path whole(prefix_);
    const std::string name = whole.filename().string() + ".";
    std::int64_t newest = 0;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(whole.parent_path(), error)) {
        const std::string file = entry.path().filename().string();
        std::int64_t number = 0;
        if (file.starts_with(name)) {
            std::from_chars(file.data() + name.size(), file.data() + file.size(), number);
            newest = std::max(newest, number);
        }
    }
    index_ = newest;
    open_file();
}

void RotatedLog::open_at(std::int64_t index, std::int64_t size) {
    index_ = index;
    for (std::int64_t later = index + 1; ::unlink(path(later).c_str()) == 0; ++later) {
    }
    if (open_file() && size < size_ && ::ftruncate(fd_, size) == 0) {
        size_ = size;
    }
}

bool RotatedLog::open_file() {
    if (fd_ >= 0) {
        ::close(fd_);
    }
    // A task may write in the folder: a link it made is not followed.
    fd_ =
        ::open(path(index_).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0644);
    struct stat info{};
    size_ = fd_ >= 0 && ::fstat(fd_, &info) == 0 ? info.st_size : 0;
    return fd_ >= 0;
}

bool RotatedLog::write(std::string_view bytes, std::int64_t unix_ns) {
    if (fd_ < 0 && !open_file()) {
        return false;
    }
    const std::int64_t index = index_;
    const std::int64_t before = size_;
    while (!bytes.empty()) {
        // What fits into one file stays whole.
        const std::int64_t room = max_bytes_ - size_;
        if (static_cast<std::int64_t>(bytes.size()) > room && size_ > 0 && !rotate()) {
            open_at(index, before);
            return false;
        }
        if (unix_ns != 0) {
            times_.record(prefix_, index_, {size_, unix_ns});
        }
        const ssize_t n = ::write(
            fd_, bytes.data(), std::min(bytes.size(), static_cast<std::size_t>(max_bytes_ - size_))
        );
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            // Half an entry would be told twice.
            open_at(index, before);
            return false;
        }
        size_ += n;
        bytes.remove_prefix(static_cast<std::size_t>(n));
    }
    return true;
}

bool RotatedLog::rotate() {
    ++index_;
    if (!open_file()) {
        --index_;
        return false;
    }
    if (index_ >= max_files_) {
        supervisor::retire_log_file(prefix_, index_ - max_files_, max_bytes_);
    }
    return true;
}

std::string unix_time_of(std::string_view stamp) {
    const auto time = parse_rfc3339(stamp);
    if (!time) {
        return "";
    }
    return engine_time(time->unix_ns);
}

std::string LogSink::ask_since() const {
    return stamp_.empty() ? "" : engine_time(stamp_ns_ - kOverlap);
}

LogSink::LogSink(
    std::string out_prefix,
    std::string err_prefix,
    std::int64_t max_files,
    std::int64_t max_bytes,
    std::string position,
    bool tty
)
    : out_(std::move(out_prefix), max_files, max_bytes),
      err_(std::move(err_prefix), max_files, max_bytes),
      position_(std::move(position)),
      tty_(tty) {
    std::istringstream in(io::read_file(position_).value_or(""));
    std::int64_t out_index = 0;
    std::int64_t out_size = 0;
    std::int64_t err_index = 0;
    std::int64_t err_size = 0;
    if (in >> stamp_ >> ties_ >> out_index >> out_size >> err_index >> err_size) {
        out_.open_at(out_index, out_size);
        err_.open_at(err_index, err_size);
    } else {
        stamp_.clear();
        ties_ = 0;
        out_.open_newest();
        err_.open_newest();
        // A place to come back to, should the first batch be cut short.
        save();
    }
    begin();
}

void LogSink::begin() {
    buffer_.clear();
    repeated_ = 0;
    const auto newest = parse_rfc3339(stamp_);
    stamp_ns_ = newest ? newest->unix_ns : 0;
    stamp_ = newest ? stamp_ : "";
    after_newest_ = stamp_.empty();
}

bool LogSink::save() {
    const std::string text = fmt::format(
        "{} {} {} {} {} {}\n",
        stamp_.empty() ? "-" : stamp_,
        ties_,
        out_.index(),
        out_.size(),
        err_.index(),
        err_.size()
    );
    const std::string temporary = position_ + ".new";
    const int fd = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    const bool whole = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
    ::close(fd);
    return whole && ::rename(temporary.c_str(), position_.c_str()) == 0;
}

bool LogSink::feed(std::string_view bytes) {
    buffer_.append(bytes);
    std::size_t used = 0;
    bool ok = true;
    while (ok) {
        const std::string_view rest = std::string_view(buffer_).substr(used);
        if (tty_) {
            const std::size_t from = stamp_size(rest);
            const std::string_view part = rest.substr(from, kTerminalPart);
            const std::size_t end = part.find('\n');
            if (end == std::string_view::npos && part.size() < kTerminalPart) {
                break;
            }
            const std::size_t size = from + std::min(end, part.size() - 1) + 1;
            ok = entry(false, rest.substr(0, size));
            used += size;
            continue;
        }
        if (rest.size() < kFrameHeader) {
            break;
        }
        const std::size_t length = frame_length(rest);
        if (length > kMaxEntry) {
            buffer_.clear();
            return false;
        }
        if (rest.size() < kFrameHeader + length) {
            break;
        }
        ok = entry(rest[0] == 2, rest.substr(kFrameHeader, length));
        used += kFrameHeader + length;
    }
    buffer_.erase(0, used);
    return ok && save();
}

void LogSink::finish() {
    // A terminal's last line may have no end. Frames are whole.
    if (tty_ && !buffer_.empty() && entry(false, std::exchange(buffer_, {}))) {
        save();
    }
}

void LogSink::Digest::add(bool standard_error, std::string_view text) {
    constexpr std::size_t kMultiplier = 31;
    ++entries;
    bytes += std::ssize(text);
    std::size_t& hash = hashes.at(standard_error ? 1 : 0);
    hash = hash * kMultiplier + std::hash<std::string_view>()(text);
}

LogSink::Digest LogSink::digest_of(std::string_view stream) {
    Digest out;
    while (stream.size() >= kFrameHeader && stream.size() >= kFrameHeader + frame_length(stream)) {
        const std::string_view text = stream.substr(kFrameHeader, frame_length(stream));
        out.add(stream[0] == 2, text.substr(stamp_size(text)));
        stream.remove_prefix(kFrameHeader + text.size());
    }
    return out;
}

bool LogSink::is_behind(std::string_view bytes) const {
    bytes.remove_prefix(tty_ ? 0 : std::min(kFrameHeader, bytes.size()));
    const auto oldest = parse_rfc3339(bytes.substr(0, bytes.find(' ')));
    return !stamp_.empty() && oldest && oldest->unix_ns > stamp_ns_;
}

void LogSink::note(std::string_view line) {
    if (err_.write(fmt::format("[nomad-lite] {}\n", line), stamp_ns_)) {
        save();
    }
}

bool LogSink::entry(bool standard_error, std::string_view text) {
    const std::size_t from = stamp_size(text);
    if (from == 0) {
        return (standard_error ? err_ : out_).write(text);
    }
    const std::string stamp(text.substr(0, from - 1));
    const auto time = parse_rfc3339(stamp);
    const std::int64_t at = time ? time->unix_ns : 0;
    std::int64_t& latest_ns = latest_ns_.at(standard_error ? 1 : 0);
    if (drops_replays_ && after_newest_ && at < latest_ns && io::wall_now().unix_ns >= stamp_ns_) {
        after_newest_ = false;
        repeated_ = 0;
    }
    if (!after_newest_) {
        // The engine tells again what was written: first what is older, then the newest entry and
        // those that followed it.
        if (repeated_ == 0 && at < stamp_ns_) {
            return true;
        }
        if (repeated_ < ties_ && (repeated_ > 0 || at == stamp_ns_)) {
            ++repeated_;
            return true;
        }
        after_newest_ = true;
        has_gap_ = has_gap_ || repeated_ == 0;
    }
    if (!(standard_error ? err_ : out_).write(text.substr(from), at)) {
        return false;
    }
    latest_ns = at;
    digest_.add(standard_error, text.substr(from));
    if (at > stamp_ns_ || stamp_.empty()) {
        stamp_ = stamp;
        stamp_ns_ = at;
        ties_ = 1;
    } else {
        ++ties_;
    }
    return true;
}

}  // namespace nl::drivers
