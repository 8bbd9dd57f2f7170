#pragma once
// Sends what tasks write to one receiver, on a thread of its own. Every `interval` it learns from
// inotify which log directories have changed, reads from where it stopped
// (drivers/logs/logs_cursor.h), and remembers the position once the receiver has taken the lines:
// each line arrives, and a few twice when the agent or the receiver ends in between. While the
// receiver is away lines wait in their files. Functions may be called from any thread, besides
// start and stop.

#include "agent/log_forwarding/log_forwarding_receiver.h"
#include "base/uuid.h"
#include "drivers/logs/logs_catalog.h"
#include "drivers/logs/logs_cursor.h"
#include "drivers/logs/logs_positions.h"
#include "protocol/node_calls.h"

#include <sys/inotify.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

namespace nl::agent {

class LogWorker {
public:
    struct Options {
        LogReceiverSettings receiver;
        LogOrigin origin;
        /// The file that remembers what was sent.
        std::string positions;
        drivers::LogCatalog* catalog{};
        /// Shared by all workers; outlives them.
        drivers::OpenLogFiles* open_files{};
        std::function<bool(const Uuid& alloc, const std::string& task)> task_is_dead;
    };
    struct Figures {
        std::uint64_t sent_lines{};
        std::uint64_t sent_bytes{};
        /// Lines that the receiver will never take.
        std::uint64_t refused_lines{};
        /// Bytes that were given up before the receiver was back, about.
        std::uint64_t dropped_bytes{};
        std::uint64_t waiting_bytes{};
        bool is_up{true};
    };

    /// Errors: the file of positions cannot be used.
    static Result<std::unique_ptr<LogWorker>> open(Options options);
    LogWorker(const LogWorker&) = delete;
    LogWorker& operator=(const LogWorker&) = delete;
    ~LogWorker();

    const LogReceiverSettings& settings() const { return options_.receiver; }
    /// Allocations that are there already. A receiver that is new gets what they write from now on.
    void start(const std::vector<protocol::KeptLogs>& known);
    /// Returns when a request under way has ended.
    void stop();

    void begin(const protocol::KeptLogs& about);
    /// Its logs have moved, and grow no more.
    void moved(const Uuid& alloc);
    /// Its logs are gone.
    void forget(const Uuid& alloc);
    bool is_sent(const Uuid& alloc) const;
    /// Whether this file and those before it are.
    bool is_sent(const Uuid& alloc, const std::string& stream, std::int64_t file) const;
    Figures figures() const;

private:
    struct Stream {
        drivers::LogCursor cursor;
        std::shared_ptr<const LogSource> source;
        /// Since when the last line waits for its end.
        Instant partial_since{};
        /// Of the last line that was taken: no two have the same.
        std::int64_t last_ns{0};
        /// Whether the newest file was written to since the last look.
        bool has_grown{false};
        /// Whether a file has begun since the last look.
        bool has_begun{false};
    };
    struct Tracked {
        Uuid alloc;
        std::vector<Stream> streams;
        int watch{-1};
        Instant watched_since{};
        /// Events since the last look.
        std::size_t events{0};
        /// Whether files may have come or gone since the last look.
        bool searches{true};
        /// Lines from before this receiver was configured are not for it.
        bool skips{false};
        bool is_kept{false};
        bool is_looked_at{false};
        /// Whether it is in dirty_ and in ready_.
        bool is_dirty{false};
        bool is_ready{false};
    };
    struct Batch {
        std::vector<SourcedLine> lines;
        /// Of each line: its stream, and where it goes on.
        std::vector<std::pair<Stream*, drivers::LogPosition>> ends;
    };
    /// What became of a batch that is tried in parts.
    struct Tried {
        std::size_t done{};
        std::size_t refused{};
        bool any_taken{};
        std::string why;
        Duration wait{};
    };
    using Lock = std::unique_lock<std::mutex>;

    explicit LogWorker(Options options);
    bool wants(const protocol::KeptLogs& about) const;
    void track(const protocol::KeptLogs& about, bool skips);
    void run();
    void take_notices();
    void take_events();
    void take_event(const inotify_event& event);
    void look();
    void look_at(Tracked& one, std::vector<Uuid>& rotated);
    /// True if a file has begun since the last look.
    bool look_in(const std::string& dir, Tracked& one);
    void watch(Tracked& one, const std::string& dir);
    void mark_dirty(Tracked& one);
    void mark_ready(Tracked& one);
    void drop(Tracked& one);
    bool has_ended(const Tracked& one, const Stream& stream) const;
    std::vector<drivers::LogLine> read(const Tracked& one, Stream& stream, std::size_t most);
    Batch collect();
    void deliver(Lock& lock);
    /// `all`: the whole batch that `lines` are a part of.
    bool hand_over(
        std::span<const SourcedLine> all, std::span<const SourcedLine> lines, Tried& tried
    );
    void commit(const Batch& batch, std::size_t count);
    void tell_problem(const std::string& why);
    void tell_dropped();

    Options options_;
    std::unique_ptr<LogReceiver> receiver_;
    std::unique_ptr<drivers::LogPositions> positions_;
    int inotify_{-1};
    std::thread thread_;

    /// Allocations that have come, moved or gone, until the thread takes them.
    struct Notice {
        enum class What : unsigned char { Begun, Moved, Gone } what;
        protocol::KeptLogs about;
    };
    mutable std::mutex notices_mutex_;
    std::vector<Notice> notices_;
    std::set<Uuid> noticed_;

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::atomic<bool> stopping_{false};
    std::unordered_map<Uuid, Tracked> tracked_;
    // These point into tracked_.
    std::unordered_map<int, Tracked*> watches_;
    /// To be looked at.
    std::vector<Tracked*> dirty_;
    /// Those that have something to send. Who had a turn goes to the end.
    std::deque<Tracked*> ready_;
    Instant retry_at_{};
    Duration pause_{};
    /// Since when the receiver answers and takes nothing.
    Instant refuses_since_{};
    Figures figures_;
    std::uint64_t told_dropped_{0};
    Instant told_dropped_at_{};
    std::string problem_;
    bool told_watches_{false};
};

}  // namespace nl::agent
