#include "drivers/reads.h"

#include "base/error_reason.h"
#include "drivers/files/disk_tar.h"
#include "drivers/files/task_paths.h"
#include "drivers/logs/log_seek.h"
#include "io/unique_fd.h"
#include "model/deleted_logs.h"
#include "model/runs/sequence_files.h"
#include "protocol/node_calls.h"
#include "protocol/output_calls.h"
#include "protocol/port_calls.h"
#include "protocol/usage_calls.h"
#include "supervisor/log_times.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <strings.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <cstdlib>
#include <cstring>

namespace nl::drivers {
namespace {

constexpr std::size_t kChunkBytes = 64 * 1024;
constexpr std::size_t kListMax = 65'536;
/// How long a follower sleeps at most before it looks whether the task has ended.
constexpr int kIdleMs = 500;
/// How long a program that reads slowly is left alone before it is offered its input again.
constexpr std::chrono::milliseconds kInputPause{5};

/// As Go writes modes.
std::string mode_text(mode_t mode) {
    std::string out = S_ISDIR(mode) ? "d" : S_ISLNK(mode) ? "L" : "";
    out += (mode & S_ISUID) != 0 ? "u" : "";
    out += (mode & S_ISGID) != 0 ? "g" : "";
    out += (mode & S_ISVTX) != 0 ? "t" : "";
    out += out.empty() ? "-" : "";
    static constexpr std::string_view kBits = "rwxrwxrwx";
    for (std::size_t i = 0; i < 9; ++i) {
        out += (mode & (1U << (8 - i))) != 0 ? kBits[i] : '-';
    }
    return out;
}

model::AllocFileInfo info_of(const std::string& name, const struct stat& s) {
    model::AllocFileInfo out;
    out.name = name;
    out.is_dir = S_ISDIR(s.st_mode);
    out.size = s.st_size;
    out.file_mode = mode_text(s.st_mode);
    out.mod_time = WallTime{s.st_mtim.tv_sec * 1'000'000'000 + s.st_mtim.tv_nsec};
    return out;
}

/// Text, or bytes of any kind, by how the file begins.
std::string content_type(int fd) {
    char bytes[512];
    const ssize_t n = pread(fd, bytes, sizeof bytes, 0);
    for (ssize_t i = 0; i < n; ++i) {
        const auto c = static_cast<unsigned char>(bytes[i]);
        if (c < 0x20 && c != '\n' && c != '\r' && c != '\t' && c != '\f' && c != 0x1b) {
            return "application/octet-stream";
        }
    }
    return "text/plain; charset=utf-8";
}

std::string base_name(const std::string& path) {
    const std::size_t slash = path.find_last_not_of('/');
    if (slash == std::string::npos) {
        return "/";
    }
    const std::string cut = path.substr(0, slash + 1);
    const std::size_t last = cut.rfind('/');
    return last == std::string::npos ? cut : cut.substr(last + 1);
}

/// Whether a path below an allocation's directory is of a task's secrets, which only the task may
/// read. "t//secrets" and "x/../t/secrets" are the same folder; so is "T/Secrets" on some disks.
bool names_secrets(std::string_view path) {
    std::vector<std::string> parts;
    while (!path.empty()) {
        const std::size_t slash = std::min(path.find('/'), path.size());
        const std::string part(path.substr(0, slash));
        path.remove_prefix(std::min(slash + 1, path.size()));
        if (part == "..") {
            if (!parts.empty()) {
                parts.pop_back();
            }
        } else if (!part.empty() && part != ".") {
            parts.push_back(part);
        }
    }
    return parts.size() >= 2 && strcasecmp(parts[1].c_str(), "secrets") == 0;
}

/// Numbers of the log files `<prefix>.<n>` in a directory, ascending.
std::vector<std::uint64_t> log_numbers(int directory, const std::string& prefix) {
    std::vector<std::uint64_t> out;
    DIR* dir = fdopendir(dup(directory));
    if (dir == nullptr) {
        return out;
    }
    rewinddir(dir);
    while (const dirent* entry =
               readdir(dir)) {  // NOLINT(concurrency-mt-unsafe): the stream is this call's own.
        const std::string_view name = entry->d_name;
        if (!name.starts_with(prefix) || name.size() <= prefix.size()) {
            continue;
        }
        const std::string number(name.substr(prefix.size()));
        if (number.find_first_not_of("0123456789") == std::string::npos && number.size() < 18) {
            out.push_back(std::strtoull(number.c_str(), nullptr, 10));
        }
    }
    closedir(dir);
    std::sort(out.begin(), out.end());
    return out;
}

/// Where to begin, as the number of a file and a place in it: the request has an offset into all
/// files together, from either end.
std::pair<std::uint64_t, std::int64_t> log_start(
    int folder, const std::string& prefix, const protocol::CallRequest& r
) {
    const std::vector<std::uint64_t> numbers = log_numbers(folder, prefix);
    std::uint64_t number = numbers.empty() ? 0 : numbers.front();
    std::int64_t at = 0;
    std::int64_t skip = r.offset;
    if (r.origin == "end") {
        std::int64_t total = 0;
        for (const std::uint64_t n : numbers) {
            struct stat info{};
            total += fstatat(folder, (prefix + std::to_string(n)).c_str(), &info, 0) == 0
                         ? info.st_size
                         : 0;
        }
        skip = std::max<std::int64_t>(0, total - r.offset);
    }
    for (const std::uint64_t n : numbers) {
        struct stat info{};
        const std::int64_t size =
            fstatat(folder, (prefix + std::to_string(n)).c_str(), &info, 0) == 0 ? info.st_size : 0;
        number = n;
        at = std::min(skip, size);
        if (skip <= size) {
            break;
        }
        skip -= size;
    }

    return {number, at};
}

}  // namespace

struct Reads::Call {
    std::uint64_t id{0};
    protocol::CallRequest request;
    std::mutex mutex;
    std::condition_variable changed;
    std::uint64_t credit{protocol::kInitialCallCredit};
    std::atomic<bool> cancelled{false};
    /// Exec: what came for the program and was not handed on, and how the program ended.
    std::vector<Bytes> input;
    std::size_t input_bytes{0};
    std::optional<Result<std::int64_t>> program_end;
    /// Wakes a follower that sleeps in poll.
    io::UniqueFd wake{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};

    void cancel() {
        {
            const std::lock_guard lock(mutex);
            cancelled = true;
        }
        changed.notify_all();
        const std::uint64_t one = 1;
        static_cast<void>(write(wake.get(), &one, sizeof(one)) == sizeof(one));
    }
};

Reads::Reads(Options options) : options_(std::move(options)) {}

Reads::~Reads() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    cancel_all();
    std::map<std::uint64_t, std::thread> threads;
    {
        const std::lock_guard lock(mutex_);
        threads.swap(threads_);
    }
    for (auto& [id, thread] : threads) {
        thread.join();
    }
}

void Reads::reap() {
    for (const std::uint64_t id : finished_) {
        if (auto node = threads_.extract(id); !node.empty()) {
            node.mapped().join();
        }
    }
    finished_.clear();
}

void Reads::open(std::uint64_t id, const protocol::CallRequest& request) {
    auto call = std::make_shared<Call>();
    call->id = id;
    call->request = request;
    const std::lock_guard lock(mutex_);
    reap();
    if (stopping_ || calls_.size() >= protocol::kMaxOpenCalls || calls_.contains(id)) {
        options_.on_end(
            id,
            fail(ErrorCode::ResourceExhausted, "too many file and log reads are open on this node (limit {})", calls_.size())
        );
        return;
    }
    calls_.emplace(id, call);
    const std::uint64_t thread_id = next_thread_++;
    threads_.emplace(thread_id, std::thread([this, call, thread_id] {
                         Result<void> result = run(*call);
                         {
                             const std::lock_guard guard(mutex_);
                             calls_.erase(call->id);
                             finished_.push_back(thread_id);
                         }
                         options_.on_end(call->id, std::move(result));
                     }));
}

void Reads::credit(std::uint64_t id, std::uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    if (const auto found = calls_.find(id); found != calls_.end()) {
        {
            const std::lock_guard inner(found->second->mutex);
            found->second->credit += bytes;
        }
        found->second->changed.notify_all();
    }
}

void Reads::input(std::uint64_t id, Bytes data) {
    const std::lock_guard lock(mutex_);
    const auto found = calls_.find(id);
    if (found == calls_.end()) {
        return;
    }
    Call& call = *found->second;
    bool too_much = false;
    {
        const std::lock_guard inner(call.mutex);
        call.input_bytes += data.size();
        too_much = call.input_bytes > protocol::kMaxCallInputBytes;
        call.input.push_back(std::move(data));
    }
    call.changed.notify_all();
    if (too_much) {
        call.cancel();
    }
}

void Reads::cancel(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    if (const auto found = calls_.find(id); found != calls_.end()) {
        found->second->cancel();
    }
}

void Reads::cancel_all() {
    const std::lock_guard lock(mutex_);
    for (const auto& [id, call] : calls_) {
        call->cancel();
    }
}

bool Reads::send(Call& call, Bytes item) {
    std::unique_lock lock(call.mutex);
    call.changed.wait(lock, [&] { return call.cancelled || call.credit > 0; });
    if (call.cancelled) {
        return false;
    }
    call.credit -= std::min<std::uint64_t>(call.credit, item.size());
    lock.unlock();
    options_.on_item(call.id, std::move(item));
    return true;
}

bool Reads::send_frame(Call& call, const protocol::FileFrame& frame) {
    return send(call, encode(frame));
}

Result<int> Reads::open_shown(const protocol::CallRequest& request, int flags) const {
    const auto refused = [&] {
        return fail(
            ErrorCode::PermissionDenied, "Reading secret file prohibited: {}", request.path
        );
    };
    if (names_secrets(request.path)) {
        return refused();
    }
    const std::string root = alloc_dir(request.alloc_id);
    NL_TRY(const int fd, open_beneath(root, request.path, flags, 0));
    // A link may have led there all the same.
    char real[PATH_MAX];
    char base[PATH_MAX];
    const std::string link = fmt::format("/proc/self/fd/{}", fd);
    const ssize_t n = readlink(link.c_str(), real, sizeof real);
    const std::string_view where(real, n > 0 ? static_cast<std::size_t>(n) : 0);
    if (realpath(root.c_str(), base) == nullptr || !where.starts_with(base) ||
        names_secrets(where.substr(std::strlen(base)))) {
        close(fd);
        return refused();
    }
    return fd;
}

Result<void> Reads::run(Call& call) {
    const protocol::CallRequest& r = call.request;
    if (protocol::is_output_store_call(r.method) || r.method == protocol::kOutputKeep) {
        return options_.outputs(r, [&](Bytes item) { return send(call, std::move(item)); });
    }
    if (r.method == protocol::kListeningPorts && options_.listening) {
        NL_TRY(Bytes ports, options_.listening(r.alloc_id, r.task));
        send(call, std::move(ports));
        return {};
    }
    if ((r.method == protocol::kPortForward || r.method == protocol::kCopyFiles) &&
        options_.open_stream) {
        return run_program(call);
    }
    if (r.method == protocol::kUsageCall && options_.recorded_usage) {
        NL_TRY(const Bytes reply, options_.recorded_usage(r.path));
        // An item must fit into the call's credit.
        constexpr std::size_t kUsageItemBytes = protocol::kInitialCallCredit / 4;
        for (std::size_t at = 0; at < reply.size(); at += kUsageItemBytes) {
            send(call, reply.substr(at, kUsageItemBytes));
        }
        return {};
    }
    switch (r.method) {
        case protocol::CallMethod::UsageHistory:
            options_.usage_history(r.command, [&](model::AllocUsage usage) {
                for (auto* list : {&usage.times, &usage.cpu_mhz, &usage.memory_bytes}) {
                    if (r.limit > 0 && std::ssize(*list) > r.limit) {
                        list->erase(list->begin(), list->end() - r.limit);
                    }
                }
                return send(call, encode(usage));
            });
            return {};
        case protocol::CallMethod::HostStats: {
            model::HostStats stats;
            {
                const std::lock_guard lock(host_mutex_);
                stats = host_stats_.read(options_.alloc_root, options_.wall());
            }
            send(call, encode(stats));
            return {};
        }
        case protocol::CallMethod::AllocStats: {
            NL_TRY(const model::AllocResourceUsage usage, options_.alloc_usage(r.alloc_id, r.task));
            send(call, encode(usage));
            return {};
        }
        case protocol::CallMethod::FsList:
            return list(call);
        case protocol::CallMethod::FsStat:
            return stat_file(call);
        case protocol::CallMethod::FsReadAt:
            return read_range(call);
        case protocol::CallMethod::FsCat:
            // Of the whole allocation's disk there is no file, but a tar.
            return r.log_type == "tar"
                       ? write_disk_tar(
                             alloc_dir(r.alloc_id),
                             [&](Bytes piece) { return send(call, std::move(piece)); }
                         )
                       : read_range(call);
        case protocol::CallMethod::FsStream:
            return follow_file(call);
        case protocol::CallMethod::Logs:
            return follow_logs(call);
        case protocol::CallMethod::KeptLogs:
            for (const protocol::KeptLogs& kept :
                 options_.find_kept ? options_.find_kept(r) : std::vector<protocol::KeptLogs>{}) {
                send(call, encode(kept));
            }
            return {};
        case protocol::CallMethod::Exec:
            return run_program(call);
        case protocol::CallMethod::Checks:
        case protocol::CallMethod::Metadata:
        case protocol::CallMethod::SetMetadata:
        case protocol::CallMethod::AgentLog:
        case protocol::CallMethod::AgentHost:
        case protocol::CallMethod::Profile:
        case protocol::CallMethod::Restart:
        case protocol::CallMethod::Signal:
        case protocol::CallMethod::Pause:
        case protocol::CallMethod::Gc:
        case protocol::CallMethod::VolumeCreate:
        case protocol::CallMethod::VolumeRegister:
        case protocol::CallMethod::VolumeDelete:
            break;
    }
    return fail(ErrorCode::Unimplemented, "this node does not support the requested operation");
}

Result<void> Reads::list(Call& call) {
    NL_TRY(const int raw, open_shown(call.request, O_RDONLY | O_DIRECTORY));
    const io::UniqueFd fd(raw);
    DIR* dir = fdopendir(dup(fd.get()));
    if (dir == nullptr) {
        return fail(ErrorCode::Unavailable, "{} cannot be listed", call.request.path);
    }
    std::vector<std::string> names;
    while (const dirent* entry =
               readdir(dir)) {  // NOLINT(concurrency-mt-unsafe): the stream is this call's own.
        const std::string name = entry->d_name;
        if (name != "." && name != ".." && name != supervisor::kLogTimesDir &&
            names.size() < kListMax) {
            names.push_back(name);
        }
    }
    closedir(dir);
    std::sort(names.begin(), names.end());
    for (const std::string& name : names) {
        struct stat info{};
        if (fstatat(fd.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            !send(call, encode(info_of(name, info)))) {
            return fail(ErrorCode::Cancelled, "the client disconnected");
        }
    }
    return {};
}

Result<void> Reads::stat_file(Call& call) {
    NL_TRY(const int raw, open_shown(call.request, O_PATH));
    const io::UniqueFd fd(raw);
    struct stat info{};
    if (fstat(fd.get(), &info) != 0) {
        return fail(ErrorCode::NotFound, "{}: no such file", call.request.path);
    }
    model::AllocFileInfo out = info_of(base_name(call.request.path), info);
    out.content_type = "application/octet-stream";
    if (S_ISREG(info.st_mode)) {
        const auto opened = open_shown(call.request, O_RDONLY | O_NONBLOCK);
        if (opened) {
            out.content_type = content_type(io::UniqueFd(*opened).get());
        }
    }
    send(call, encode(out));
    return {};
}

Result<void> Reads::read_range(Call& call) {
    const protocol::CallRequest& r = call.request;
    NL_TRY(const int raw, open_shown(r, O_RDONLY | O_NONBLOCK));
    const io::UniqueFd fd(raw);
    struct stat info{};
    if (fstat(fd.get(), &info) != 0 || S_ISDIR(info.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "file \"{}\" is a directory", r.path);
    }
    std::int64_t at = r.offset;
    std::int64_t left = r.limit > 0 ? r.limit : INT64_MAX;
    while (left > 0) {
        Bytes chunk(static_cast<std::size_t>(std::min<std::int64_t>(left, kChunkBytes)), '\0');
        const ssize_t n = pread(fd.get(), chunk.data(), chunk.size(), at);
        if (n <= 0) {
            break;
        }
        chunk.resize(static_cast<std::size_t>(n));
        at += n;
        left -= n;
        if (!send(call, std::move(chunk))) {
            return fail(ErrorCode::Cancelled, "the client disconnected");
        }
    }
    return {};
}

namespace {

/// Sleeps until something in the directory changes, the reader leaves, or some time has passed.
class Sleeper {
public:
    Sleeper(const std::string& directory, int wake_fd)
        : wake_fd_(wake_fd), fd_(inotify_init1(IN_CLOEXEC | IN_NONBLOCK)) {
        if (fd_.get() >= 0) {
            inotify_add_watch(
                fd_.get(),
                directory.c_str(),
                IN_MODIFY | IN_CREATE | IN_MOVED_TO | IN_DELETE | IN_DELETE_SELF
            );
        }
    }
    void sleep() {
        pollfd fds[2] = {
            {.fd = fd_.get(), .events = POLLIN, .revents = 0},
            {.fd = wake_fd_, .events = POLLIN, .revents = 0}
        };
        poll(fds, 2, kIdleMs);
        char events[4096];
        while (fd_.get() >= 0 && read(fd_.get(), events, sizeof(events)) > 0) {
        }
    }

private:
    int wake_fd_;
    io::UniqueFd fd_;
};

}  // namespace

Result<void> Reads::follow_file(Call& call) {
    const protocol::CallRequest& r = call.request;
    const std::string root = alloc_dir(r.alloc_id);
    NL_TRY(const int raw, open_shown(r, O_RDONLY | O_NONBLOCK));
    const io::UniqueFd fd(raw);
    struct stat info{};
    if (fstat(fd.get(), &info) != 0 || S_ISDIR(info.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "file \"{}\" is a directory", r.path);
    }
    std::int64_t at =
        r.origin == "end" ? std::max<std::int64_t>(0, info.st_size - r.offset) : r.offset;
    const std::string folder =
        root + "/" +
        r.path.substr(0, r.path.rfind('/') == std::string::npos ? 0 : r.path.rfind('/'));
    Sleeper sleeper(folder, call.wake.get());
    // A file may be truncated and grow again between two reads, so each repeats the last bytes.
    constexpr std::size_t kOverlapBytes = 4096;
    Bytes sent;
    while (!call.cancelled) {
        Bytes chunk(sent.size() + kChunkBytes, '\0');
        const ssize_t n = pread(fd.get(), chunk.data(), chunk.size(), at - std::ssize(sent));
        chunk.resize(static_cast<std::size_t>(std::max<ssize_t>(n, 0)));
        const bool is_rewritten = n >= 0 && !chunk.starts_with(sent);
        if (!is_rewritten && chunk.size() > sent.size()) {
            const std::size_t repeated = sent.size();
            sent = chunk.substr(chunk.size() - std::min(chunk.size(), kOverlapBytes));
            chunk.erase(0, repeated);
            at += std::ssize(chunk);
            if (!send_frame(
                    call, {.data = std::move(chunk), .file = r.path, .offset = at, .file_event = {}}
                )) {
                break;
            }
            continue;
        }
        if (fstat(fd.get(), &info) != 0 || info.st_nlink == 0) {
            send_frame(
                call, {.data = {}, .file = r.path, .offset = at, .file_event = "file deleted"}
            );
            return {};
        }
        if (is_rewritten || info.st_size < at) {
            at = 0;
            sent.clear();
            if (!send_frame(
                    call, {.data = {}, .file = r.path, .offset = 0, .file_event = "file truncated"}
                )) {
                break;
            }
            continue;
        }
        if (!r.follow) {
            return {};
        }
        sleeper.sleep();
    }
    return fail(ErrorCode::Cancelled, "the client disconnected");
}

Result<void> Reads::follow_logs(Call& call) {
    const protocol::CallRequest& r = call.request;
    if (r.task.empty() || r.task.find('/') != std::string::npos ||
        (r.log_type != "stdout" && r.log_type != "stderr" && r.log_type != model::kPassedLogType)) {
        return fail(
            ErrorCode::InvalidArgument, "a task name and a log type of \"stdout\" or \"stderr\" are required"
        );
    }
    const std::string prefix = r.task + "." + r.log_type + ".";
    const std::string shown = "alloc/logs/" + prefix;
    const std::string kept = options_.kept_logs ? options_.kept_logs(r.alloc_id) : "";
    const std::string root = kept.empty() ? alloc_dir(r.alloc_id) : kept;
    const auto opened = open_beneath(root, "alloc/logs", O_RDONLY | O_DIRECTORY, 0);
    if (!opened && access(root.c_str(), F_OK) != 0) {
        if (options_.were_logs_deleted && options_.were_logs_deleted(r.alloc_id)) {
            return fail(
                ErrorReason::LogsDeleted,
                ErrorCode::NotFound,
                "Unknown allocation \"{}\": {}",
                r.alloc_id,
                model::kLogsDeletedPhrase
            );
        }
        return fail(
            ErrorReason::UnknownAllocation,
            ErrorCode::NotFound,
            "Unknown allocation \"{}\"",
            r.alloc_id
        );
    }
    NL_TRY(const int raw, opened);
    const io::UniqueFd folder(raw);
    Sleeper sleeper(root + "/alloc/logs", call.wake.get());

    LogOffset start = log_start(folder.get(), prefix, r);
    const LogStreamFiles files{root, folder.get(), prefix, log_numbers(folder.get(), prefix)};
    if (!r.since.is_zero()) {
        start = std::max(start, seek_log_time(files, r.since));
    }
    if (r.tail_lines) {
        start = std::max(start, seek_log_tail(files, *r.tail_lines));
    }
    auto [number, at] = start;
    io::UniqueFd fd;
    bool dead_seen = !kept.empty();
    std::int64_t left = r.limit > 0 ? r.limit : INT64_MAX;
    while (!call.cancelled) {
        if (left == 0) {
            return {};
        }
        const std::string name = prefix + std::to_string(number);
        if (fd.get() < 0) {
            fd.reset(
                openat(folder.get(), name.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
            );
        }
        if (fd.get() >= 0) {
            Bytes chunk(static_cast<std::size_t>(std::min<std::int64_t>(left, kChunkBytes)), '\0');
            std::int64_t n = pread(fd.get(), chunk.data(), chunk.size(), at);
            if (n > 0) {
                // The index is read second, because the writer updates it first.
                const auto span =
                    r.timestamps ? LogTimes(root, name).span_at(at) : LogTimes::Span{};
                n = std::min(n, span.end - at);
                chunk.resize(static_cast<std::size_t>(n));
                at += n;
                left -= n;
                if (!send_frame(
                        call,
                        {.data = std::move(chunk),
                         .file = shown + std::to_string(number),
                         .offset = at,
                         .file_event = {},
                         .time = span.time}
                    )) {
                    break;
                }
                continue;
            }
        }
        // At the end of this file: is there a newer one? It is looked for after the last read, so
        // nothing is skipped.
        const std::vector<std::uint64_t> numbers = log_numbers(folder.get(), prefix);
        const auto newer = std::upper_bound(numbers.begin(), numbers.end(), number);
        if (newer != numbers.end()) {
            struct stat info{};
            if (fd.get() >= 0 && fstat(fd.get(), &info) == 0 && info.st_size > at) {
                continue;
            }
            number = *newer;
            at = 0;
            fd.reset(-1);
            continue;
        }
        if (!r.follow || dead_seen) {
            return {};
        }
        // The task may have written between the last read and its end: look once more after it is
        // known to be dead.
        dead_seen = options_.task_is_dead(r.alloc_id, r.task);
        if (!dead_seen) {
            sleeper.sleep();
        }
    }
    return fail(ErrorCode::Cancelled, "the client disconnected");
}

Result<void> Reads::run_program(Call& call) {
    const protocol::CallRequest& r = call.request;
    client::ExecHandlers handlers;
    handlers.on_output = [this, &call](client::ExecOutput which, Bytes data) {
        protocol::ExecOutput out;
        (which == client::ExecOutput::Stdout ? out.stdout_data : out.stderr_data) = std::move(data);
        send(call, encode(out));
    };
    handlers.on_end = [&call](Result<std::int64_t> code) {
        {
            const std::lock_guard lock(call.mutex);
            call.program_end = std::move(code);
        }
        call.changed.notify_all();
    };
    NL_TRY(
        const auto program,
        r.method == protocol::CallMethod::Exec
            ? options_.exec(r.alloc_id, r.task, {.command = r.command, .tty = r.tty}, std::move(handlers))
            : options_.open_stream(r, std::move(handlers))
    );
    if (!program) {
        call.program_end = 0;
    }
    // Beside the output's credit: a program whose output nobody takes may still wait for input.
    const auto grant = [&](std::int64_t bytes) {
        if (bytes > 0) {
            options_.on_item(call.id, encode(protocol::ExecRoom{bytes}));
        }
    };
    const auto ended = [&] { return call.cancelled || call.program_end.has_value(); };
    grant(protocol::kExecInputWindow);
    std::int64_t read = 0;
    while (true) {
        std::vector<Bytes> inputs;
        {
            std::unique_lock lock(call.mutex);
            call.changed.wait(lock, [&] {
                return call.cancelled || call.program_end || !call.input.empty();
            });
            if (call.cancelled) {
                return fail(ErrorCode::Cancelled, "the session was closed");
            }
            if (call.program_end) {
                break;
            }
            inputs.swap(call.input);
            call.input_bytes = 0;
        }
        for (const Bytes& bytes : inputs) {
            NL_TRY(protocol::ExecInput input, decode<protocol::ExecInput>(bytes));
            // As fast as it reads; the sender waits meanwhile.
            while (!input.stdin_data.empty() && !program->write(input.stdin_data)) {
                std::unique_lock lock(call.mutex);
                if (call.changed.wait_for(lock, kInputPause, ended)) {
                    break;
                }
            }
            read += static_cast<std::int64_t>(bytes.size());
            if (read >= protocol::kExecInputWindow / 4) {
                grant(std::exchange(read, 0));
            }
            if (input.close_stdin) {
                program->close_stdin();
            }
            if (input.rows > 0 && input.columns > 0) {
                program->resize(input.rows, input.columns);
            }
        }
    }
    const Result<std::int64_t>& code = *call.program_end;
    if (!code) {
        return std::unexpected(code.error());
    }
    protocol::ExecOutput last;
    last.exited = true;
    last.exit_code = *code;
    send(call, encode(last));
    return {};
}

}  // namespace nl::drivers
