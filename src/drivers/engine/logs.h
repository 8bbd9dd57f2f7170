#pragma once
// What a container says, read back from its engine and written into the task's log files: rotated
// by size and count as the supervisor does it, and exactly once. The position (the engine's time of
// the last entry, and how much of the files stood then) is written beside the files after every
// batch; a reader that comes back cuts off what was written after it and reads on from there. What
// is written while no agent runs is kept by the engine. One thread.

#include "base/error.h"
#include "base/uuid.h"
#include "supervisor/log_times.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace nl::drivers {

/// <prefix>.0, <prefix>.1, ... Only the newest `max_files` stay, none larger than `max_bytes`.
class RotatedLog {
public:
    RotatedLog(std::string prefix, std::int64_t max_files, std::int64_t max_bytes);
    RotatedLog(const RotatedLog&) = delete;
    RotatedLog& operator=(const RotatedLog&) = delete;
    ~RotatedLog();

    /// Goes on at the end of the newest file.
    void open_newest();
    /// Goes on after `size` bytes of file `index`; what is later is removed.
    void open_at(std::int64_t index, std::int64_t size);
    /// False if the disk does not take it; nothing is skipped then.
    /// `unix_ns` is when the container wrote the bytes, or 0 if that is unknown.
    bool write(std::string_view bytes, std::int64_t unix_ns = 0);

    std::int64_t index() const { return index_; }
    std::int64_t size() const { return size_; }

private:
    bool open_file();
    bool rotate();
    std::string path(std::int64_t index) const;

    std::string prefix_;
    std::int64_t max_files_;
    std::int64_t max_bytes_;
    std::int64_t index_{0};
    std::int64_t size_{0};
    int fd_{-1};
    supervisor::LogTimeWriter times_;
};

/// Takes the engine's stream of log entries.
class LogSink {
public:
    /// `position` is the file that remembers where it stood.
    LogSink(
        std::string out_prefix,
        std::string err_prefix,
        std::int64_t max_files,
        std::int64_t max_bytes,
        std::string position,
        bool tty
    );

    /// The time of the newest entry written; "" before the first.
    const std::string& since() const { return stamp_; }
    /// From when on the engine is to be asked, as it takes a time; "" for all. Earlier than the
    /// newest entry: some engines leave out what is of the very time asked for.
    std::string ask_since() const;
    /// Bytes of the stream as they come. False: the disk is full.
    bool feed(std::string_view bytes);
    /// A new stream begins (the old one broke off).
    void begin();
    /// The stream has told everything there will ever be.
    void finish();

    /// Docker 20.10 can send the start of a file again when it rotates its log. This drops the
    /// entries that are older than their predecessors, unless the clock was set back.
    void drop_replays() { drops_replays_ = true; }
    /// Returns true if entries may have been lost, because the engine's log now begins with one that
    /// is later than the newest one written. `bytes` is the start of a stream of the whole log.
    bool is_behind(std::string_view bytes) const;
    /// Returns true, once, if a repeated stream has lacked the newest entry written.
    bool take_gap() { return std::exchange(has_gap_, false); }
    /// Adds a line of the agent's own to standard error.
    void note(std::string_view line);

    /// What this object has written.
    struct Digest {
        std::int64_t entries{};
        std::int64_t bytes{};
        /// Of each output, in its order.
        std::array<std::size_t, 2> hashes{};

        void add(bool standard_error, std::string_view text);
        friend bool operator==(const Digest&, const Digest&) = default;
    };
    const Digest& digest() const { return digest_; }
    /// Returns the digest of a whole stream that has no terminal.
    static Digest digest_of(std::string_view stream);

private:
    bool entry(bool standard_error, std::string_view text);
    bool save();

    RotatedLog out_;
    RotatedLog err_;
    std::string position_;
    bool tty_;
    std::string buffer_;
    /// Of the newest entry written, and how many were written from that one on: entries of the two
    /// outputs may be told in another order than their times have.
    std::string stamp_;
    std::int64_t stamp_ns_{0};
    std::int64_t ties_{0};
    /// How many of those the stream has told again so far.
    std::int64_t repeated_{0};
    bool after_newest_{true};
    bool drops_replays_{};
    /// The time of each output's latest entry.
    std::array<std::int64_t, 2> latest_ns_{};
    bool has_gap_{};
    Digest digest_;
};

/// "2026-11-27T10:00:00.123456789Z" as "1795773600.123456789", as engines take a time; "" if it is
/// none.
std::string unix_time_of(std::string_view stamp);

}  // namespace nl::drivers
