#include "backup/restic.h"

#include "backup/confined_directory.h"
#include "backup/restic_messages.h"
#include "backup/restorability.h"
#include "backup/volume_directory.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "drivers/files/alloc_archive.h"
#include "io/spawn.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <set>
#include <thread>

namespace nl::backup {
namespace {

constexpr std::size_t kResticOutputMax = 32U << 20;
constexpr std::size_t kResticErrorShownMax = 600;
/// restic fills one pack of 16 MiB for each of its connections, and stores a few more.
constexpr std::int64_t kResticScratchBytes = 256 << 20;
constexpr const char* kMemoryDirectory = "/dev/shm";
constexpr int kResticPollMs = 500;
/// The number of polls that an interrupted restic gets to release its lock.
constexpr int kResticGracePolls = 20;
constexpr int kResticLockTries = 12;
/// A reader can keep `tag` and `forget` out for hours, and a backup can do without them.
constexpr int kResticExclusiveLockTries = 2;
constexpr int kResticLockPausePolls = 10;
/// Each of these follows a wait for the store, which has its own limit.
constexpr int kResticOutageTries = 3;
/// Exit code of `restic backup` when it created the snapshot but could not read some files.
constexpr int kResticIncomplete = 3;
constexpr std::size_t kSnapshotIdChars = 8;
constexpr std::string_view kSeriesTag = "series=";
constexpr std::string_view kRootTag = "root=";
constexpr std::string_view kConsistencyTag = "consistency=";
constexpr std::string_view kContinuesTag = "continues=";
constexpr std::string_view kArchiveTag = "wal-archive=";
constexpr std::string_view kWalStartTag = "wal-start=";
constexpr std::string_view kDatabaseTag = "postgres=";
constexpr std::string_view kFormatTag = "format=";
/// restic records when a stream began, but a base backup is of the time when it ended.
constexpr std::string_view kEndTimeTag = "end-time=";
constexpr std::string_view kExtraTag = "extra";
constexpr std::string_view kLivePostgresTag = "live-postgres";
constexpr std::string_view kDumpTag = "dump";
constexpr std::string_view kBeforeTag = "before";
constexpr std::string_view kIncompleteTag = "incomplete";
constexpr std::string_view kLabelsOfTag = "labels-of=";
/// Lets `restic forget --keep-tag` spare the snapshots that carry another one's labels.
constexpr std::string_view kLabelsTag = "labels";
constexpr std::string_view kTarFileName = "volume.tar";

struct ResticProcess {
    pid_t pid{-1};
    /// The process's standard output and error; each is -1 after EOF.
    std::array<pollfd, 2> pipes{};
};

Result<ResticProcess> spawn_restic(
    const std::vector<std::string>& argv,
    std::vector<std::string> env,
    const std::string& directory,
    int input,
    int output
) {
    std::array<int, 2> out{-1, -1};
    std::array<int, 2> err{-1, -1};
    if (::pipe2(out.data(), O_CLOEXEC) != 0 || ::pipe2(err.data(), O_CLOEXEC) != 0) {
        return fail(
            ErrorCode::Unavailable,
            "cannot create a pipe for restic's output: {}",
            std::strerror(errno)
        );
    }
    const io::SpawnOptions options{
        .environment = std::move(env),
        .directory = directory,
        .input = input < 0 ? io::SpawnOptions::kDevNull : input,
        .output = output < 0 ? out[1] : output,
        .errors = err[1]
    };
    const auto child = io::spawn_process(argv[0], argv, options);
    ::close(out[1]);
    ::close(err[1]);
    if (!child) {
        ::close(out[0]);
        ::close(err[0]);
        return fail(
            ErrorCode::Unavailable, "cannot run {}: {}", argv[0], std::strerror(child.error())
        );
    }
    return ResticProcess{*child, {{{out[0], POLLIN, 0}, {err[0], POLLIN, 0}}}};
}

void read_restic_output(pollfd& pipe, std::string& into) {
    if (pipe.fd < 0 || pipe.revents == 0) {
        return;
    }
    std::array<char, 16384> bytes{};
    const ssize_t count = ::read(pipe.fd, bytes.data(), bytes.size());
    if (count > 0 && into.size() < kResticOutputMax) {
        into.append(bytes.data(), static_cast<std::size_t>(count));
    } else if (count == 0 || (count < 0 && errno != EINTR)) {
        ::close(pipe.fd);
        pipe.fd = -1;
    }
}

/// Returns the tail of restic's error output as one line.
std::string restic_error_summary(std::string_view errors) {
    const std::string_view message = strings::trim(errors);
    const std::size_t cut = message.size() - std::min(message.size(), kResticErrorShownMax);
    const std::string_view end =
        message.substr(cut == 0 ? 0 : strings::character_start(message, cut));
    return (cut == 0 ? "" : "...") + strings::replace_all(end, "\n", " ");
}

std::unexpected<Error> restic_failure(std::string_view verb, int code, std::string_view errors) {
    const ErrorReason reason = reason_of_restic_errors(errors);
    return fail(
        reason,
        reason == ErrorReason::RepositoryLocked ? ErrorCode::Conflict : ErrorCode::Unavailable,
        "restic {} failed: {}",
        verb,
        errors.empty() ? fmt::format("exit code {}", code) : restic_error_summary(errors)
    );
}

/// Returns the first file that `restic backup --json` could not read and that still exists. Files
/// deleted during the backup, such as database logs, are ignored.
std::string unreadable_file(std::string_view errors, const std::string& directory) {
    for (const std::string_view line : strings::split(errors, "\n")) {
        const Value message = wire::parse_json(line).value_or(Value());
        const std::string item = text_at(message, {"item"});
        if (item.empty() || int_at(message, {"error", "Err"}) == ENOENT ||
            is_vanished_file_message(text_at(message, {"error", "message"}))) {
            continue;
        }
        struct stat info{};
        const std::string path =
            item.starts_with('/') ? item : fmt::format("{}/{}", directory, item);
        if (::lstat(path.c_str(), &info) == 0 || errno != ENOENT) {
            return item;
        }
    }
    return "";
}

std::string tags_of(const ResticSnapshot& labels) {
    std::vector<std::string> tags;
    for (const auto& [tag, value] :
         {std::pair(kSeriesTag, labels.backup.series),
          std::pair(kRootTag, labels.root),
          std::pair(kConsistencyTag, labels.backup.consistency),
          std::pair(kContinuesTag, labels.continues),
          std::pair(kFormatTag, labels.backup.format),
          std::pair(kArchiveTag, labels.backup.archive),
          std::pair(kDatabaseTag, labels.database),
          std::pair(kWalStartTag, labels.wal_start)}) {
        if (!value.empty()) {
            tags.push_back(fmt::format("{}{}", tag, value));
        }
    }
    if (labels.backup.time != 0) {
        tags.push_back(fmt::format("{}{}", kEndTimeTag, labels.backup.time));
    }
    for (const auto& [tag, is_set] :
         {std::pair(kExtraTag, labels.is_extra),
          std::pair(kLivePostgresTag, labels.has_live_postgres),
          std::pair(kDumpTag, labels.has_dump),
          std::pair(kBeforeTag, labels.has_before)}) {
        if (is_set) {
            tags.emplace_back(tag);
        }
    }
    return fmt::format("{}", fmt::join(tags, ","));
}

/// The ID is empty if `restic backup --json` made no snapshot.
Restic::BackupResult read_backup_summary(std::string_view output) {
    const Value summary =
        wire::parse_json(strings::split(strings::trim(output), "\n").back()).value_or(Value());
    return {
        text_at(summary, {"snapshot_id"}).substr(0, kSnapshotIdChars),
        int_at(summary, {"total_bytes_processed"}),
        int_at(summary, {"data_added"})
    };
}

bool send_to_restic(int socket, BytesView bytes) {
    while (!bytes.empty()) {
        const ssize_t sent = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) {
            return false;
        }
        bytes.remove_prefix(sent < 0 ? 0 : static_cast<std::size_t>(sent));
    }
    return true;
}

/// Returns the newest snapshot of a volume or of its replacements, or null. A replacement counts
/// only if it was restored from its predecessor's last backup. Otherwise the predecessor lived on,
/// as it does after the rehearsal of a restore.
const ResticSnapshot* newest_of_volume(
    const std::vector<ResticSnapshot>& all, const std::string& series, const std::string& continues
) {
    const ResticSnapshot* newest = nullptr;
    for (const ResticSnapshot& one : all) {
        if (one.backup.series == series) {
            newest = &one;
        }
    }
    if (const auto restored = std::ranges::find(
            all, continues, [](const ResticSnapshot& one) { return one.backup.id; }
        );
        newest == nullptr && restored != all.end()) {
        newest = &*restored;
    }
    for (std::size_t step = 0; newest != nullptr && step < all.size(); ++step) {
        const auto next = std::ranges::find(
            all.rbegin(), all.rend(), newest->backup.id, &ResticSnapshot::continues
        );
        if (next == all.rend()) {
            break;
        }
        newest = &*next;
    }
    return newest;
}

void read_snapshot_tags(const Value& item, ResticSnapshot& into) {
    for (const std::string& tag : text_list_at(item, {"tags"})) {
        for (const auto& [prefix, field] :
             {std::pair(kSeriesTag, &into.backup.series),
              std::pair(kRootTag, &into.root),
              std::pair(kConsistencyTag, &into.backup.consistency),
              std::pair(kContinuesTag, &into.continues),
              std::pair(kFormatTag, &into.backup.format),
              std::pair(kArchiveTag, &into.backup.archive),
              std::pair(kDatabaseTag, &into.database),
              std::pair(kWalStartTag, &into.wal_start),
              std::pair(kLabelsOfTag, &into.labels_of)}) {
            if (tag.starts_with(prefix)) {
                *field = tag.substr(prefix.size());
            }
        }
        if (tag.starts_with(kEndTimeTag)) {
            std::from_chars(&tag[kEndTimeTag.size()], tag.data() + tag.size(), into.backup.time);
        }
        into.is_extra = into.is_extra || tag == kExtraTag;
        into.has_live_postgres = into.has_live_postgres || tag == kLivePostgresTag;
        into.has_dump = into.has_dump || tag == kDumpTag;
        into.has_before = into.has_before || tag == kBeforeTag;
        into.is_incomplete = into.is_incomplete || tag == kIncompleteTag;
    }
}

/// Returns a pattern of `--include` that matches only this path.
std::string literal_pattern(std::string_view path) {
    std::string out = "/";
    for (const char c : path) {
        out += std::string_view("\\*?[").contains(c) ? std::string{'\\', c} : std::string{c};
    }
    return out;
}

}  // namespace

bool is_within_path(std::string_view name, std::string_view path) {
    return path.empty() ||
           (name.starts_with(path) && (name.size() == path.size() || name.at(path.size()) == '/'));
}

Result<std::vector<ResticSnapshot>> read_restic_snapshots(std::string_view json) {
    NL_TRY(const Value list, wire::parse_json(json));
    std::vector<ResticSnapshot> out;
    if (list.as_list() == nullptr) {
        return out;
    }
    for (const Value& item : *list.as_list()) {
        ResticSnapshot& one = out.emplace_back();
        one.backup.id = text_at(item, {"id"}).substr(0, kSnapshotIdChars);
        one.backup.time = parse_rfc3339(text_at(item, {"time"})).value_or(WallTime{}).unix_ns;
        one.backup.node = text_at(item, {"hostname"});
        one.original = text_at(item, {"original"}).substr(0, kSnapshotIdChars);
        read_snapshot_tags(item, one);
    }
    for (std::size_t i = 0; i < out.size(); ++i) {
        const auto described =
            std::ranges::find(out, out[i].labels_of, [](const auto& one) { return one.backup.id; });
        if (!out[i].labels_of.empty() && described != out.end()) {
            read_snapshot_tags(list.as_list()->at(i), *described);
            described->is_incomplete = false;
            described->labels_of.clear();
        }
    }
    std::ranges::stable_sort(out, {}, [](const ResticSnapshot& one) { return one.backup.time; });
    return out;
}

std::vector<std::string> expired_snapshots(
    const std::vector<ResticSnapshot>& all,
    const std::string& series,
    std::int64_t keep,
    bool counts_extra,
    bool file_by_file
) {
    std::vector<std::string> out;
    std::int64_t good = 0;
    std::int64_t failed = 0;
    for (auto one = all.rbegin(); keep > 0 && one != all.rend(); ++one) {
        std::int64_t& retained = has_failed(*one, file_by_file) ? failed : good;
        if (one->backup.series == series && (good == keep || retained == keep)) {
            out.insert(out.begin(), one->backup.id);
        } else if (one->backup.series == series && (counts_extra || !one->is_extra)) {
            ++retained;
        }
    }
    return out;
}

Result<ResticSnapshot> choose_snapshot(
    const std::vector<ResticSnapshot>& all,
    const std::string& id,
    const std::string& series,
    const std::string& continues
) {
    if (const auto* newest = id.empty() ? nullptr : newest_of_volume(all, id, continues)) {
        return *newest;
    }
    std::vector<const ResticSnapshot*> fitting;
    std::set<std::string> nodes;
    std::set<std::string> all_series;
    for (const ResticSnapshot& one : all) {
        nodes.insert(one.backup.node);
        all_series.insert(one.backup.series);
        if (id.empty() ? one.backup.series == series
                       : one.backup.id.starts_with(id.substr(0, kSnapshotIdChars))) {
            fitting.push_back(&one);
        }
    }
    if (!id.empty() && fitting.size() != 1) {
        return fail(
            ErrorCode::NotFound,
            "{} backups match the ID prefix \"{}\"; list the backups with `volume backup -list`",
            fitting.empty() ? "no" : "several",
            id
        );
    }
    if (!fitting.empty()) {
        return *fitting.back();
    }
    if (const ResticSnapshot* restored = newest_of_volume(all, series, continues)) {
        return *restored;
    }
    if (all.empty()) {
        return fail(ErrorCode::NotFound, "no backup of this volume was found in the store");
    }
    // A volume that was moved has one series on several nodes.
    if (nodes.size() > 1 && all_series.size() > 1) {
        return fail(
            ErrorCode::InvalidArgument,
            "the volume has backups from several nodes ({}); list them with `volume backup -list` "
            "and select one with -backup",
            fmt::join(nodes, ", ")
        );
    }
    return all.back();
}

Result<Restic::ProcessResult> Restic::run_once(
    const std::vector<std::string>& args, const std::string& directory, int input, int output
) {
    std::vector<std::string> argv{options_.program};
    argv.insert(argv.end(), args.begin(), args.end());
    for (const std::string& option : options_.store_options) {
        argv.push_back("--option=" + option);
    }
    std::vector<std::string> env{
        "RESTIC_REPOSITORY=" + options_.repository,
        "RESTIC_PASSWORD=" + options_.keys.at(key_),
        "RESTIC_CACHE_DIR=" + options_.cache,
    };
    StringMap environment = options_.environment;
    // A backup is needed most when the disk is full. restic's temporary files are a few encrypted
    // packs, which it unlinks at once.
    if (free_disk_bytes(options_.cache) < kResticScratchBytes) {
        argv.emplace_back("--no-cache");
    }
    if (const auto scratch = environment.find("TMPDIR");
        scratch != environment.end() &&
        free_disk_bytes(scratch->second) <
            std::min(kResticScratchBytes, free_disk_bytes(kMemoryDirectory))) {
        scratch->second = kMemoryDirectory;
    }
    for (const auto& [name, value] : environment) {
        env.push_back(fmt::format("{}={}", name, value));
    }
    NL_TRY_VOID(options_.check_can_continue());
    NL_TRY(ResticProcess process, spawn_restic(argv, std::move(env), directory, input, output));
    ProcessResult out;
    Result<void> wanted;
    int grace = kResticGracePolls;
    std::size_t errors_seen = 0;
    while (process.pipes[0].fd >= 0 || process.pipes[1].fd >= 0) {
        const int ready = ::poll(process.pipes.data(), process.pipes.size(), kResticPollMs);
        if (ready > 0) {
            read_restic_output(process.pipes[0], out.out);
            read_restic_output(process.pipes[1], out.errors);
        }
        if (options_.on_wait && is_restic_retrying(out.errors)) {
            std::exchange(options_.on_wait, {})(
                {ErrorCode::Unavailable, restic_error_summary(out.errors)}
            );
        }
        if (wanted) {
            wanted = options_.check_can_continue();
            // From 0.17 on, restic retries for 15 minutes. The wait for the store is shorter.
            const std::size_t from = std::exchange(errors_seen, out.errors.rfind('\n') + 1);
            if (wanted && options_.await_store &&
                is_restic_retrying(std::string_view(out.errors).substr(std::min(from, errors_seen))
                )) {
                const Result<bool> waited = options_.await_store();
                if (!waited && waited.error().code == ErrorCode::Unavailable) {
                    wanted = std::unexpected(waited.error());
                }
            }
            if (!wanted) {
                ::kill(process.pid, SIGINT);
            }
        } else if (ready == 0 && --grace == 0) {
            ::kill(process.pid, SIGKILL);
        }
    }
    int status = 0;
    while (::waitpid(process.pid, &status, 0) < 0 && errno == EINTR) {
    }
    NL_TRY_VOID(wanted);
    if (WIFSIGNALED(status)) {
        return fail(
            ErrorCode::Unavailable,
            "restic {} was terminated by signal {}{}",
            args.front(),
            WTERMSIG(status),
            WTERMSIG(status) == SIGKILL ? "; the node may be out of memory" : ""
        );
    }
    out.code = WEXITSTATUS(status);
    out.reason = reason_of_restic_errors(out.errors);
    return out;
}

bool Restic::outlasts_outage(const ProcessResult& ended) const {
    if (!options_.await_store || ended.code != 1 ||
        ended.reason == ErrorReason::RepositoryMissing) {
        return false;
    }
    const Result<bool> has_waited = options_.await_store();
    // restic does not repeat its first request, and the outage may have ended just after it.
    return has_waited && (*has_waited || ended.reason == ErrorReason::RepositoryUnreachable);
}

Result<Restic::ProcessResult> Restic::run(
    const std::vector<std::string>& args, const std::string& directory
) {
    const bool is_optional =
        args.front() == "tag" || args.front() == "forget" || args.front() == "rebuild-index";
    for (int tries = 1;; ++tries) {
        NL_TRY(ProcessResult ended, run_once(args, directory));
        for (int outages = 0; outages < kResticOutageTries && outlasts_outage(ended); ++outages) {
            NL_TRY(ended, run_once(args, directory));
        }
        if (ended.code == 0 || ended.reason != ErrorReason::RepositoryLocked ||
            tries == (is_optional ? kResticExclusiveLockTries : kResticLockTries)) {
            return ended;
        }
        // `restic unlock` removes only stale locks.
        NL_TRY_VOID(run_once({"unlock"}, ""));
        for (int look = 0; tries > 1 && look < kResticLockPausePolls; ++look) {
            ::poll(nullptr, 0, kResticPollMs);
            NL_TRY_VOID(options_.check_can_continue());
        }
    }
}

Result<Restic::ProcessResult> Restic::run_with_stream(
    const std::vector<std::string>& args, bool is_input, const std::function<void(int)>& use
) {
    // A stream cannot be repeated, so the wait comes first. restic reports a store that stays down.
    if (options_.await_store) {
        static_cast<void>(options_.await_store());
    }
    // Unlike a pipe, a socket can be written to without the risk of SIGPIPE.
    std::array<int, 2> ends{-1, -1};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return fail(
            ErrorCode::Unavailable, "cannot create a socket for restic: {}", std::strerror(errno)
        );
    }
    io::UniqueFd theirs(ends[0]);
    std::thread user([&use, own = io::UniqueFd(ends[1])]() mutable {
        use(own.get());
        own.reset();
    });
    auto ended = run_once(args, "", is_input ? theirs.get() : -1, is_input ? -1 : theirs.get());
    theirs.reset();
    user.join();
    return ended;
}

Result<std::string> Restic::output_of(const std::vector<std::string>& args) {
    NL_TRY(ProcessResult ended, run(args));
    if (ended.code != 0) {
        return restic_failure(args.front(), ended.code, ended.errors);
    }
    return std::move(ended.out);
}

Result<std::vector<ResticSnapshot>> Restic::snapshots(bool locks) {
    NL_TRY(
        const ProcessResult ended,
        run({"snapshots", "--json", locks ? "--cleanup-cache" : "--no-lock"})
    );
    if (ended.code == 0) {
        NL_TRY(auto all, read_restic_snapshots(ended.out));
        incomplete_.clear();
        label_snapshots_.clear();
        for (const ResticSnapshot& one : all) {
            if (!one.labels_of.empty()) {
                label_snapshots_[one.labels_of] = one.backup.id;
            } else if (one.is_incomplete) {
                incomplete_.push_back(one.backup.id);
            }
        }
        std::erase_if(all, [](const ResticSnapshot& one) { return one.is_incomplete; });
        return all;
    }
    if (ended.reason == ErrorReason::WrongKey) {
        return fail(
            ErrorCode::PermissionDenied,
            "the backups in {} are encrypted with a different key; import the key of the cluster "
            "that created them with `operator store key -import FILE`",
            options_.repository
        );
    }
    if (ended.reason == ErrorReason::RepositoryMissing) {
        return fail(ErrorCode::NotFound, "there are no backups in {}", options_.repository);
    }
    return restic_failure("snapshots", ended.code, ended.errors);
}

Result<std::vector<ResticSnapshot>> Restic::open(bool writes) {
    auto found = snapshots(writes);
    while (!found && found.error().code == ErrorCode::PermissionDenied &&
           key_ + 1 < options_.keys.size()) {
        ++key_;
        found = snapshots(writes);
    }
    if (!found && found.error().code == ErrorCode::NotFound && writes) {
        NL_TRY_VOID(output_of({"init"}));
        return {};
    }
    return found;
}

Result<Restic::BackupResult> Restic::back_up(
    const std::string& directory, const ResticSnapshot& labels, const std::string& parent
) {
    // "." puts the files at the snapshot's top, wherever the volume is mounted.
    NL_TRY(
        const ProcessResult ended,
        run({"backup",
             "--json",
             "--quiet",
             "--host=" + labels.backup.node,
             "--tag=" + tags_of(labels),
             fmt::format("--exclude={}", kRestoreDirectory),
             fmt::format("--exclude={}", kKeptFilesDirectory),
             parent.empty() ? "--force" : "--parent=" + parent,
             "."},
            directory)
    );
    BackupResult made = read_backup_summary(ended.out);
    if (made.id.empty() || (ended.code != 0 && ended.code != kResticIncomplete)) {
        return restic_failure("backup", ended.code, ended.errors);
    }
    if (const std::string file = unreadable_file(ended.errors, directory); !file.empty()) {
        // Delete the incomplete snapshot so that it cannot be mistaken for a complete one.
        const bool gone = may_delete() && output_of({"forget", made.id});
        return fail(
            ErrorCode::Unavailable,
            "restic could not read {}{}",
            file,
            gone ? "" : fmt::format("; backup {} is incomplete", made.id)
        );
    }
    return made;
}

Result<Restic::BackupResult> Restic::back_up_tar(
    const std::string& node, const std::function<Result<ResticSnapshot>(const Sink&)>& write
) {
    if (!incomplete_.empty() && !may_delete()) {
        incomplete_.clear();
    }
    for (const std::string& id : std::exchange(incomplete_, {})) {
        // If this fails, the next backup tries again.
        static_cast<void>(output_of({"forget", id}));
    }
    Result<ResticSnapshot> labels;
    // restic cannot tell a stream that broke off from one that ended, so it saves either.
    const std::vector<std::string> args{
        "backup",
        "--json",
        "--quiet",
        "--force",
        "--host=" + node,
        fmt::format("--tag={}", kIncompleteTag),
        "--stdin",
        fmt::format("--stdin-filename={}", kTarFileName)
    };
    NL_TRY(const ProcessResult ended, run_with_stream(args, true, [&](int socket) {
               labels =
                   write([socket](const Bytes& bytes) { return send_to_restic(socket, bytes); });
           }));
    BackupResult made = read_backup_summary(ended.out);
    const bool has_failed = made.id.empty() || ended.code != 0;
    if (!labels && !(has_failed && labels.error().code == ErrorCode::Cancelled)) {
        return std::unexpected(labels.error());
    }
    if (has_failed) {
        return restic_failure("backup", ended.code, ended.errors);
    }
    labels->backup.format = model::kTarBackupFormat;
    NL_TRY(made.id, retag(made.id, std::string(kIncompleteTag), tags_of(*labels)));
    return made;
}

Result<std::string> Restic::mark_consistent(const std::string& id) {
    return retag(
        id,
        fmt::format("{}{}", kConsistencyTag, model::kInconsistentBackup),
        fmt::format("{}{}", kConsistencyTag, model::kConsistentBackup)
    );
}

Result<std::string> Restic::retag(
    const std::string& id, const std::string& removed, const std::string& added
) {
    // `restic tag` replaces the snapshot, and so deletes it.
    const bool can_replace = may_delete();
    const auto tagged = can_replace
                            ? output_of({"tag", "--remove=" + removed, "--add=" + added, id})
                            : Result<std::string>();
    if (!can_replace || (!tagged && tagged.error().code == ErrorCode::Conflict)) {
        NL_TRY_VOID(add_label_snapshot(id, added));
        return id;
    }
    NL_TRY_VOID(tagged);
    NL_TRY(const auto all, snapshots(false));
    const auto marked = std::ranges::find(all, id, &ResticSnapshot::original);
    if (marked == all.end()) {
        return fail(ErrorCode::Unavailable, "restic tag did not label the backup {}", id);
    }
    return marked->backup.id;
}

// Adding a snapshot needs no exclusive lock. Its time hides it from `restic restore latest`.
Result<void> Restic::add_label_snapshot(const std::string& id, const std::string& tags) {
    const std::vector<std::string> args{
        "backup",
        "--quiet",
        "--force",
        "--time=2000-01-01 00:00:00",
        fmt::format("--tag={},{},{}{},{}", kIncompleteTag, kLabelsTag, kLabelsOfTag, id, tags),
        "--stdin",
        "--stdin-filename=labels"
    };
    const auto write = [&](int socket) { send_to_restic(socket, id); };
    NL_TRY(const ProcessResult ended, run_with_stream(args, true, write));
    return ended.code == 0 ? Result<void>() : restic_failure("backup", ended.code, ended.errors);
}

Result<void> Restic::forget(const std::vector<std::string>& ids) {
    if (!may_delete()) {
        return fail(ErrorCode::PermissionDenied, "the store's key may not delete backups");
    }
    std::vector<std::string> args{"forget", "--quiet", "--prune"};
    args.insert(args.end(), ids.begin(), ids.end());
    for (const std::string& id : ids) {
        if (const auto labels = label_snapshots_.find(id); labels != label_snapshots_.end()) {
            args.push_back(labels->second);
        }
    }
    NL_TRY_VOID(output_of(args));
    return {};
}

Result<void> Restic::verify() {
    // The lock is exclusive, and would fail the backups of another cluster. It is needed only to
    // tell damage from the effects of their pruning.
    if (!output_of({"check", "--quiet", "--read-data", "--no-lock"})) {
        index_returned_packs();
        NL_TRY_VOID(output_of({"check", "--quiet", "--read-data"}));
    }
    return {};
}

Result<Restic::IndexCheck> Restic::check_index() {
    NL_TRY(const ProcessResult ended, run({"check", "--no-lock", "--with-cache"}));
    const ResticFindings said = restic_findings(ended.out + ended.errors);
    const IndexCheck found{
        .has_missing_packs = said.has_missing_packs,
        .has_unlisted_packs = said.has_unlisted_packs,
        .has_errors = ended.code != 0
    };
    if (found.has_errors && !found.has_missing_packs && !said.has_damage) {
        return restic_failure("check", ended.code, ended.errors);
    }
    return found;
}

// From version 0.16 on, this is an alias of `repair index`.
Result<bool> Restic::repair_index() {
    NL_TRY(const ProcessResult ended, run({"rebuild-index"}));
    if (ended.code != 0) {
        return restic_failure("rebuild-index", ended.code, ended.errors);
    }
    return restic_findings(ended.out + ended.errors).has_dropped_packs;
}

bool Restic::index_returned_packs() {
    const auto checked = check_index();
    // Even a repair that cannot delete the old index has written the new one.
    return checked && checked->has_unlisted_packs && (repair_index() || !may_delete());
}

Result<void> Restic::read_contents(
    const model::VolumeBackup& backup,
    const std::string& path,
    const std::function<Result<void>(int)>& read
) {
    Result<void> unpacked;
    std::vector<std::string> args{
        "ls", "--json", "--recursive", "--no-lock", backup.id, "/" + path
    };
    if (backup.format == model::kTarBackupFormat) {
        args = {"dump", "--quiet", "--no-lock", backup.id, fmt::format("/{}", kTarFileName)};
    }
    const auto ended = run_with_stream(args, false, [&](int socket) {
        unpacked = read(socket);
        std::array<char, BUFSIZ> padding{};
        while (unpacked && ::read(socket, padding.data(), padding.size()) > 0) {
        }
    });
    // Either side fails when the other has. restic says why unless it was cut off.
    const bool is_cause = ended && ended->code != 0 && ended->reason != ErrorReason::OutputClosed;
    if (!unpacked && !is_cause && (ended || ended.error().code == ErrorCode::Unavailable)) {
        return unpacked;
    }
    if (!ended) {
        return std::unexpected(ended.error());
    }
    return ended->code == 0 ? Result<void>()
                            : restic_failure(args.front(), ended->code, ended->errors);
}

Result<void> Restic::restore(
    const model::VolumeBackup& backup, const std::string& directory, const std::string& path
) {
    const Result<void> restored = restore_once(backup, directory, path);
    return !restored && index_returned_packs() ? restore_once(backup, directory, path) : restored;
}

Result<void> Restic::restore_once(
    const model::VolumeBackup& backup, const std::string& directory, const std::string& path
) {
    const std::string& id = backup.id;
    if (backup.format == model::kTarBackupFormat) {
        const auto select = [&](const std::string& name) {
            return is_within_path(name, path) || is_within_path(path, name) ? name : "";
        };
        return read_contents(backup, path, [&](int archive) {
            return drivers::unpack_tar(archive, directory, {.rename = select});
        });
    }
    if (!backup.format.empty()) {
        return fail(
            ErrorCode::Unimplemented,
            "backup {} has the format \"{}\": upgrade this node's agent",
            id,
            backup.format
        );
    }
    // --no-lock allows restoring from a read-only store.
    std::vector<std::string> args{
        "restore", "--quiet", "--no-lock", "--target=" + directory, id, "--sparse"
    };
    if (!path.empty()) {
        args.insert(args.end() - 1, "--include=" + literal_pattern(path));
    }
    auto restored = output_of(args);
    if (!restored && restored.error().reason == ErrorReason::SparseFilesUnsupported) {
        // Before version 0.15, restic cannot restore holes.
        args.pop_back();
        restored = output_of(args);
    }
    NL_TRY_VOID(restored);
    return {};
}

}  // namespace nl::backup
