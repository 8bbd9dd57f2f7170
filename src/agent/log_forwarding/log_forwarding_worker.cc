#include "agent/log_forwarding/log_forwarding_worker.h"

#include "base/backoff.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

/// Backoff bounds while the receiver is unavailable.
constexpr Duration kPauseMin = milliseconds(500);
constexpr Duration kPauseMax = seconds(15);
/// An unterminated last line is sent after this delay.
constexpr Duration kPartialWait = seconds(30);
constexpr std::size_t kBatchLinesMax = 10'000;
/// One stream's share of a batch while others are waiting.
constexpr std::size_t kTurnBytes = 256 << 10;
/// After this many rejections without a success, the batch's last line is sent to test whether the
/// receiver rejects everything.
constexpr std::size_t kRefusedMax = 8;
/// Rejections that last this long are treated as permanent.
constexpr Duration kRejectionTimeout = hours(1);
/// Directories with more events per scan use one-shot watches, to avoid overflowing the inotify
/// queue.
constexpr std::size_t kEventsMax = 8;
/// After this quiet period, a directory gets a normal watch again.
constexpr Duration kWatchQuietPeriod = seconds(5);
constexpr Duration kDropLogInterval = seconds(10);

std::string position_key(const LogSource& source) {
    return source.alloc + "/" + source.task + "." + source.stream;
}

}  // namespace

LogWorker::LogWorker(Options options)
    : options_(std::move(options)),
      receiver_(make_log_receiver(options_.receiver, options_.origin)),
      inotify_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {}

Result<std::unique_ptr<LogWorker>> LogWorker::open(Options options) {
    std::unique_ptr<LogWorker> out(new LogWorker(std::move(options)));
    NL_TRY(out->positions_, drivers::LogPositions::open(out->options_.positions));
    return out;
}

LogWorker::~LogWorker() {
    stop();
    if (inotify_ >= 0) {
        ::close(inotify_);
    }
}

void LogWorker::start(const std::vector<protocol::KeptLogs>& known) {
    for (const protocol::KeptLogs& about : known) {
        if (wants(about)) {
            track(about, positions_->is_new());
        }
    }
    thread_ = std::thread([this] { run(); });
}

void LogWorker::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    if (thread_.joinable()) {
        thread_.join();
    }
}

bool LogWorker::wants(const protocol::KeptLogs& about) const {
    if (!about.forward) {
        return true;
    }
    // The value is a comma-separated list.
    std::string_view rest = *about.forward;
    while (!rest.empty()) {
        const std::size_t end = std::min(rest.find(','), rest.size());
        std::string_view name = rest.substr(0, end);
        name.remove_prefix(std::min(name.find_first_not_of(' '), name.size()));
        name = name.substr(0, name.find(' '));
        if (name == options_.receiver.name) {
            return true;
        }
        rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    return false;
}

void LogWorker::begin(const protocol::KeptLogs& about) {
    if (wants(about)) {
        const std::lock_guard lock(notices_mutex_);
        notices_.push_back({Notice::What::Begun, about});
        noticed_.insert(about.alloc_id);
    }
}

void LogWorker::moved(const Uuid& alloc) {
    const std::lock_guard lock(notices_mutex_);
    notices_.push_back({Notice::What::Moved, {}});
    notices_.back().about.alloc_id = alloc;
    noticed_.insert(alloc);
}

void LogWorker::forget(const Uuid& alloc) {
    const std::lock_guard lock(notices_mutex_);
    notices_.push_back({Notice::What::Gone, {}});
    notices_.back().about.alloc_id = alloc;
    noticed_.insert(alloc);
}

bool LogWorker::is_sent(const Uuid& alloc) const {
    const std::lock_guard lock(mutex_);
    {
        const std::lock_guard notices(notices_mutex_);
        if (noticed_.contains(alloc)) {
            return false;
        }
    }
    const auto found = tracked_.find(alloc);
    return found == tracked_.end() ||
           (found->second.is_scanned &&
            std::ranges::none_of(found->second.streams, [](const Stream& one) {
                return one.cursor.has_more();
            }));
}

bool LogWorker::is_sent(const Uuid& alloc, const std::string& stream, std::int64_t file) const {
    const std::lock_guard lock(mutex_);
    {
        const std::lock_guard notices(notices_mutex_);
        if (noticed_.contains(alloc)) {
            return false;
        }
    }
    const auto found = tracked_.find(alloc);
    return found == tracked_.end() ||
           std::ranges::all_of(found->second.streams, [&](const Stream& one) {
               return one.cursor.stream() != stream || one.cursor.at().file > file;
           });
}

LogWorker::Figures LogWorker::figures() const {
    const std::lock_guard lock(mutex_);
    return figures_;
}

void LogWorker::track(const protocol::KeptLogs& about, bool skips) {
    Tracked one;
    one.skips = skips;
    for (const std::string& task : about.tasks) {
        const auto size = about.file_bytes.find(task);
        for (const char* stream : {"stdout", "stderr"}) {
            auto source = std::make_shared<const LogSource>(LogSource{
                .namespace_ = about.namespace_,
                .job = about.job_id,
                .group = about.task_group,
                .task = task,
                .alloc = about.alloc_id.str(),
                .stream = stream
            });
            const auto at = positions_->find(position_key(*source));
            one.streams.push_back(
                {drivers::LogCursor(
                     task + "." + stream,
                     at.value_or(drivers::LogPosition{}),
                     size == about.file_bytes.end() ? 10 << 20 : size->second,
                     options_.open_files
                 ),
                 std::move(source)}
            );
        }
    }
    one.alloc = about.alloc_id;
    Tracked& known = tracked_[about.alloc_id];
    one.is_dirty = known.is_dirty;
    known = std::move(one);
    mark_dirty(known);
}

void LogWorker::mark_dirty(Tracked& one) {
    if (!std::exchange(one.is_dirty, true)) {
        dirty_.push_back(&one);
    }
}

void LogWorker::mark_ready(Tracked& one) {
    if (!std::exchange(one.is_ready, true)) {
        ready_.push_back(&one);
    }
}

void LogWorker::drop(Tracked& one) {
    for (Stream& stream : one.streams) {
        figures_.dropped_bytes +=
            static_cast<std::uint64_t>(std::max<std::int64_t>(stream.cursor.bytes_left(), 0));
    }
    if (one.watch >= 0) {
        inotify_rm_watch(inotify_, one.watch);
        watches_.erase(one.watch);
    }
    if (one.is_dirty) {
        std::erase(dirty_, &one);
    }
    if (one.is_ready) {
        std::erase(ready_, &one);
    }
    const Uuid alloc = one.alloc;
    positions_->forget(alloc.str());
    tracked_.erase(alloc);
}

void LogWorker::run() {
    Lock lock(mutex_);
    while (!stopping_) {
        // Coalesce the changes of one interval into a single scan.
        changed_.wait_for(lock, std::chrono::nanoseconds(options_.receiver.interval.ns), [&] {
            return stopping_.load();
        });
        bool goes_on = !stopping_;
        while (goes_on && !stopping_) {
            take_notices();
            take_events();
            look();
            const Instant looked = io::now();
            if (looked < retry_at_) {
                break;
            }
            deliver(lock);
            goes_on = !ready_.empty() && io::now() >= retry_at_ &&
                      io::now() - looked >= options_.receiver.interval;
        }
        log_dropped_bytes();
    }
}

void LogWorker::take_notices() {
    std::vector<Notice> notices;
    {
        const std::lock_guard lock(notices_mutex_);
        notices.swap(notices_);
        noticed_.clear();
    }
    for (const Notice& notice : notices) {
        const auto found = tracked_.find(notice.about.alloc_id);
        if (notice.what == Notice::What::Begun) {
            if (found == tracked_.end()) {
                track(notice.about, false);
            }
        } else if (found == tracked_.end()) {
            continue;
        } else if (notice.what == Notice::What::Moved) {
            found->second.is_scanned = false;
            found->second.searches = true;
            mark_dirty(found->second);
        } else {
            drop(found->second);
        }
    }
}

void LogWorker::take_events() {
    alignas(inotify_event) char buffer[64 << 10];
    ssize_t got = 0;
    while ((got = ::read(inotify_, buffer, sizeof(buffer))) > 0) {
        for (ssize_t at = 0; at < got;) {
            const auto* event = reinterpret_cast<const inotify_event*>(buffer + at);
            at += static_cast<ssize_t>(sizeof(inotify_event) + event->len);
            take_event(*event);
        }
    }
}

void LogWorker::take_event(const inotify_event& event) {
    if ((event.mask & IN_Q_OVERFLOW) != 0) {
        for (auto& [id, one] : tracked_) {
            one.searches = true;
            mark_dirty(one);
        }
        return;
    }
    const auto watch = watches_.find(event.wd);
    if (watch == watches_.end()) {
        return;
    }
    Tracked& one = *watch->second;
    mark_dirty(one);
    ++one.events;
    if ((event.mask & IN_IGNORED) != 0) {
        // A one-shot watch fired, or the directory was removed.
        one.watch = -1;
        one.searches = true;
        watches_.erase(watch);
    } else if (event.len > 0) {
        const std::string_view file(&event.name[0]);
        for (Stream& stream : one.streams) {
            if (file.substr(0, file.rfind('.')) == stream.cursor.stream()) {
                ((event.mask & IN_CREATE) != 0 ? stream.has_begun : stream.has_grown) = true;
            }
        }
    }
}

void LogWorker::watch(Tracked& one, const std::string& dir) {
    const bool is_busy = std::exchange(one.events, 0) > kEventsMax;
    if (one.is_kept || (one.watch >= 0 && !is_busy)) {
        return;
    }
    const Instant now = io::now();
    const bool once = is_busy || now - one.watched_since < kWatchQuietPeriod;
    // This updates the mask of an existing watch.
    const int before = one.watch;
    one.watch = inotify_add_watch(
        inotify_,
        (dir + "/alloc/logs").c_str(),
        IN_MODIFY | IN_CREATE | (once ? IN_ONESHOT : 0U) | IN_ONLYDIR | IN_DONT_FOLLOW
    );
    if (before >= 0 && before != one.watch) {
        // The old watch fired an unread one-shot event, or was on another directory.
        inotify_rm_watch(inotify_, before);
        watches_.erase(before);
        one.searches = true;
    }
    if (one.watch >= 0) {
        one.watched_since = now;
        watches_[one.watch] = &one;
    } else if (errno == ENOSPC && !std::exchange(logged_watch_limit_, true)) {
        io::log_warn(
            "logs",
            "inotify watch limit reached: polling logs every {} instead (raise "
            "fs.inotify.max_user_watches)",
            to_string(options_.receiver.interval)
        );
    }
}

bool LogWorker::look_in(const std::string& dir, Tracked& one) {
    bool turned = false;
    const bool searches = std::exchange(one.searches, one.watch < 0);
    for (Stream& stream : one.streams) {
        const bool has_begun = std::exchange(stream.has_begun, false);
        const bool has_grown = std::exchange(stream.has_grown, false);
        if (searches || has_begun) {
            turned = stream.cursor.look(dir, io::wall_now()) || turned;
        } else if (has_grown) {
            turned = stream.cursor.refresh_newest(dir, io::wall_now()) || turned;
        }
        if (one.skips) {
            stream.cursor.skip_to_end();
        }
    }
    return turned;
}

void LogWorker::look_at(Tracked& one, std::vector<Uuid>& rotated) {
    // For a task that writes rarely, checking the open file is enough.
    const bool needs_directory =
        one.watch < 0 || one.searches || one.skips || one.events > kEventsMax ||
        std::ranges::any_of(one.streams, [](const Stream& stream) {
            return stream.has_begun || (stream.has_grown && !stream.cursor.is_open());
        });
    if (!needs_directory) {
        one.events = 0;
        look_in("", one);
    } else {
        one.is_kept = options_.catalog->is_kept(one.alloc);
        if (one.is_kept) {
            for (Stream& stream : one.streams) {
                stream.cursor.stop_holding_files();
            }
        }
        const bool turned = options_.catalog->with_dir(one.alloc, [&](const std::string& dir) {
            // Add the watch first, so that no write is missed.
            watch(one, dir);
            const bool is_yet_to_come = one.watch < 0 && !one.is_kept && !io::exists(dir);
            return !is_yet_to_come && look_in(dir, one);
        });
        if (turned) {
            rotated.push_back(one.alloc);
        }
    }
    if (one.skips) {
        std::vector<drivers::LogPositions::Entry> entries;
        for (const Stream& stream : one.streams) {
            entries.emplace_back(position_key(*stream.source), stream.cursor.at());
        }
        static_cast<void>(positions_->put(entries));
        one.skips = false;
    }
    one.is_scanned = true;
    if (std::ranges::any_of(one.streams, [](const Stream& each) {
            return each.cursor.has_more();
        })) {
        mark_ready(one);
    }
}

void LogWorker::look() {
    std::vector<Uuid> rotated;
    for (Tracked* one : std::exchange(dirty_, {})) {
        one->is_dirty = false;
        look_at(*one, rotated);
        if (one->watch < 0 && !one->is_kept) {
            // The directory does not exist yet or cannot be watched.
            mark_dirty(*one);
        }
    }
    for (const Uuid& alloc : rotated) {
        options_.catalog->note_rotation(alloc);
    }
    std::int64_t waiting = 0;
    for (const Tracked* one : ready_) {
        for (const Stream& stream : one->streams) {
            waiting += stream.cursor.bytes_left();
        }
    }
    figures_.waiting_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(waiting, 0));
}

bool LogWorker::has_ended(const Tracked& one, const Stream& stream) const {
    return one.is_kept || options_.task_is_dead(one.alloc, stream.source->task) ||
           (stream.partial_since.ns != 0 && io::now() - stream.partial_since > kPartialWait);
}

std::vector<drivers::LogLine> LogWorker::read(
    const Tracked& one, Stream& stream, std::size_t most
) {
    const std::size_t line_bytes = options_.receiver.line_bytes;
    std::vector<drivers::LogLine> lines;
    if (stream.cursor.is_open()) {
        lines = stream.cursor.read("", most, line_bytes, false);
    } else {
        lines = options_.catalog->with_dir(one.alloc, [&](const std::string& dir) {
            return stream.cursor.read(dir, most, line_bytes, false);
        });
    }
    if (lines.empty() && stream.cursor.has_more() && has_ended(one, stream)) {
        lines = options_.catalog->with_dir(one.alloc, [&](const std::string& dir) {
            // The task may have written more since the last scan.
            stream.cursor.look(dir, io::wall_now());
            return stream.cursor.read(dir, most, line_bytes, true);
        });
    }
    return lines;
}

LogWorker::Batch LogWorker::collect() {
    Batch out;
    std::size_t bytes = 0;
    const std::size_t most = options_.receiver.batch_bytes;
    for (std::size_t left = ready_.size(); left > 0; --left) {
        if (bytes >= most || out.lines.size() >= kBatchLinesMax) {
            break;
        }
        Tracked& one = *ready_.front();
        ready_.pop_front();
        one.is_ready = false;
        bool any = false;
        for (Stream& stream : one.streams) {
            if (!stream.cursor.has_more() || bytes >= most) {
                any = any || stream.cursor.has_more();
                continue;
            }
            std::vector<drivers::LogLine> lines =
                read(one, stream, std::min(most - bytes, kTurnBytes));
            figures_.dropped_bytes += static_cast<std::uint64_t>(stream.cursor.take_lost());
            if (lines.empty() && stream.cursor.has_more()) {
                stream.partial_since =
                    stream.partial_since.ns == 0 ? io::now() : stream.partial_since;
            } else {
                stream.partial_since = {};
            }
            any = any || stream.cursor.has_more();
            std::int64_t last = stream.last_ns;
            for (drivers::LogLine& line : lines) {
                bytes += line.text.size() + 1;
                // Some receivers deduplicate lines with the same text and timestamp.
                last = std::max(line.time.unix_ns, last + 1);
                line.time.unix_ns = last;
                out.lines.push_back({stream.source, std::move(line.text), line.time});
                out.ends.emplace_back(&stream, line.next);
            }
        }
        if (any) {
            mark_ready(one);
        }
    }
    return out;
}

void LogWorker::commit(const Batch& batch, std::size_t count) {
    std::vector<drivers::LogPositions::Entry> entries;
    for (std::size_t i = 0; i < count; ++i) {
        const auto& [stream, end] = batch.ends[i];
        stream->last_ns = batch.lines[i].time.unix_ns;
        figures_.sent_bytes += batch.lines[i].text.size() + 1;
        // Lines of a stream come one after another.
        if (i + 1 == count || batch.ends[i + 1].first != stream) {
            stream->cursor.advance(end);
            entries.emplace_back(position_key(*stream->source), end);
        }
    }
    if (const auto written = positions_->put(entries); !written) {
        io::log_warn(
            "logs", "lines may be sent again after a restart: {}", written.error().message
        );
    }
}

bool LogWorker::hand_over(
    std::span<const SourcedLine> all, std::span<const SourcedLine> lines, Tried& tried
) {
    if (stopping_) {
        return false;
    }
    LogDelivery result = receiver_->send(lines);
    const std::size_t taken =
        result.outcome == LogDelivery::Outcome::Taken ? lines.size() : result.taken;
    tried.done += taken;
    tried.any_taken = tried.any_taken || taken > 0;
    if (result.outcome == LogDelivery::Outcome::Taken) {
        tried.refused += result.dropped;
        tried.why = result.dropped > 0 ? std::move(result.why) : std::move(tried.why);
        return true;
    }
    tried.why = std::move(result.why);
    tried.wait = result.wait;
    if (result.outcome == LogDelivery::Outcome::Away) {
        return false;
    }
    const std::span<const SourcedLine> rest = lines.subspan(taken);
    if (rest.size() > 1) {
        // Bisect, so that one bad line does not block the others.
        return hand_over(all, rest.first(rest.size() / 2), tried) &&
               hand_over(all, rest.subspan(rest.size() / 2), tried);
    }
    ++tried.done;
    ++tried.refused;
    if (!tried.any_taken && tried.refused == kRefusedMax) {
        tried.any_taken = receiver_->send(all.last(1)).outcome == LogDelivery::Outcome::Taken;
        return tried.any_taken;
    }
    return true;
}

void LogWorker::deliver(Lock& lock) {
    const Instant begun = io::now();
    while (!stopping_ && !ready_.empty()) {
        const Batch batch = collect();
        if (batch.lines.empty()) {
            return;
        }
        Tried tried;
        lock.unlock();
        const bool whole = hand_over(batch.lines, batch.lines, tried);
        lock.lock();
        if (tried.any_taken || tried.refused == 0) {
            rejecting_since_ = {};
        } else if (rejecting_since_.ns == 0) {
            rejecting_since_ = io::now();
        } else if (io::now() - rejecting_since_ > kRejectionTimeout) {
            tried.done = tried.refused = batch.lines.size();
            tried.any_taken = true;
        }
        // Lines count as rejected only if the receiver accepts others.
        if (tried.any_taken) {
            figures_.rejected_lines += tried.refused;
            figures_.sent_lines += tried.done - tried.refused;
            commit(batch, tried.done);
            if (tried.refused > 0) {
                io::log_warn(
                    "logs",
                    "{} log lines were permanently rejected by {}: {}",
                    tried.refused,
                    options_.receiver.name,
                    tried.why
                );
            }
        }
        if (!whole || !tried.any_taken) {
            if (!stopping_) {
                tell_problem(tried.why);
            }
            pause_ = Backoff{kPauseMin, kPauseMax}.after(pause_);
            retry_at_ = io::now() + std::max(pause_, tried.wait);
            return;
        }
        tell_problem("");
        pause_ = {};
        if (io::now() - begun >= options_.receiver.interval) {
            return;
        }
    }
}

void LogWorker::tell_problem(const std::string& why) {
    figures_.is_up = why.empty();
    if (why == problem_) {
        return;
    }
    if (why.empty()) {
        io::log_info("logs", "log forwarding to {} resumed", options_.receiver.name);
    } else {
        io::log_warn(
            "logs",
            "log forwarding to {} failed and will be retried: {}",
            options_.receiver.name,
            why
        );
    }
    problem_ = why;
}

void LogWorker::log_dropped_bytes() {
    const Instant at = io::now();
    if (figures_.dropped_bytes == logged_dropped_ || at - logged_dropped_at_ < kDropLogInterval) {
        return;
    }
    io::log_warn(
        "logs",
        "dropped about {} bytes of logs for {}: the backlog exceeded client.logs.unsent_size",
        figures_.dropped_bytes - logged_dropped_,
        options_.receiver.name
    );
    logged_dropped_ = figures_.dropped_bytes;
    logged_dropped_at_ = at;
}

}  // namespace nl::agent
