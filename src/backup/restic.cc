#include "backup/restic.h"

#include "backup/confined_directory.h"
#include "backup/volume_directory.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "io/spawn.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <set>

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
constexpr int kResticLockPausePolls = 10;
/// Exit code of `restic backup` when it created the snapshot but could not read some files.
constexpr int kResticIncomplete = 3;
constexpr std::size_t kSnapshotIdChars = 8;
constexpr std::string_view kSeriesTag = "series=";
constexpr std::string_view kRootTag = "root=";
constexpr std::string_view kConsistencyTag = "consistency=";
constexpr std::string_view kContinuesTag = "continues=";
constexpr std::string_view kArchiveTag = "wal-archive=";
constexpr std::string_view kWalStartTag = "wal-start=";

struct ResticProcess {
    pid_t pid{-1};
    /// The process's standard output and error; each is -1 after EOF.
    std::array<pollfd, 2> pipes{};
};

Result<ResticProcess> spawn_restic(
    const std::vector<std::string>& argv, std::vector<std::string> env, const std::string& directory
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
        .environment = std::move(env), .directory = directory, .output = out[1], .errors = err[1]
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
    return fail(
        ErrorCode::Unavailable,
        "restic {} failed: {}",
        verb,
        errors.empty() ? fmt::format("exit code {}", code) : restic_error_summary(errors)
    );
}

/// Returns true only if the store explicitly reported the repository missing. Initializing a
/// repository that is merely unreachable would overwrite its key.
bool reports_missing_repository(const std::string& errors) {
    return errors.contains("unable to open config file") &&
           (errors.contains("no such file or directory") || errors.contains("does not exist"));
}

/// Returns the first file that `restic backup --json` could not read and that still exists. Files
/// deleted during the backup, such as database logs, are ignored.
std::string unreadable_file(std::string_view errors, const std::string& directory) {
    for (const std::string_view line : strings::split(errors, "\n")) {
        const Value message = wire::parse_json(line).value_or(Value());
        const std::string item = text_at(message, {"item"});
        if (item.empty() || int_at(message, {"error", "Err"}) == ENOENT ||
            text_at(message, {"error", "message"}).contains("no such file or directory")) {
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
          std::pair(kArchiveTag, labels.backup.archive),
          std::pair(kWalStartTag, labels.wal_start)}) {
        if (!value.empty()) {
            tags.push_back(fmt::format("{}{}", tag, value));
        }
    }
    return fmt::format("{}", fmt::join(tags, ","));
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

}  // namespace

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
        for (const std::string& tag : text_list_at(item, {"tags"})) {
            if (tag.starts_with(kSeriesTag)) {
                one.backup.series = tag.substr(kSeriesTag.size());
            } else if (tag.starts_with(kRootTag)) {
                one.root = tag.substr(kRootTag.size());
            } else if (tag.starts_with(kConsistencyTag)) {
                one.backup.consistency = tag.substr(kConsistencyTag.size());
            } else if (tag.starts_with(kContinuesTag)) {
                one.continues = tag.substr(kContinuesTag.size());
            } else if (tag.starts_with(kArchiveTag)) {
                one.backup.archive = tag.substr(kArchiveTag.size());
            } else if (tag.starts_with(kWalStartTag)) {
                one.wal_start = tag.substr(kWalStartTag.size());
            }
        }
    }
    std::ranges::stable_sort(out, {}, [](const ResticSnapshot& one) { return one.backup.time; });
    return out;
}

std::vector<std::string> expired_snapshots(
    const std::vector<ResticSnapshot>& all, const std::string& series, std::int64_t keep
) {
    std::vector<std::string> own;
    for (const ResticSnapshot& one : all) {
        if (keep > 0 && one.backup.series == series) {
            own.push_back(one.backup.id);
        }
    }
    own.resize(own.size() - std::min(own.size(), static_cast<std::size_t>(keep)));
    return own;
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
    const std::vector<std::string>& args, const std::string& directory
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
    NL_TRY(ResticProcess process, spawn_restic(argv, std::move(env), directory));
    ProcessResult out;
    Result<void> wanted;
    int grace = kResticGracePolls;
    while (process.pipes[0].fd >= 0 || process.pipes[1].fd >= 0) {
        const int ready = ::poll(process.pipes.data(), process.pipes.size(), kResticPollMs);
        if (ready > 0) {
            read_restic_output(process.pipes[0], out.out);
            read_restic_output(process.pipes[1], out.errors);
        }
        if (wanted) {
            wanted = options_.check_can_continue();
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
    return out;
}

Result<Restic::ProcessResult> Restic::run(
    const std::vector<std::string>& args, const std::string& directory
) {
    for (int tries = 1;; ++tries) {
        NL_TRY(ProcessResult ended, run_once(args, directory));
        if (ended.code == 0 || !ended.errors.contains("already locked") ||
            tries == kResticLockTries) {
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
        return read_restic_snapshots(ended.out);
    }
    if (ended.errors.contains("wrong password")) {
        return fail(
            ErrorCode::PermissionDenied,
            "the backups in {} are encrypted with a different key; import the key of the cluster "
            "that created them with `operator store key -import FILE`",
            options_.repository
        );
    }
    if (reports_missing_repository(ended.errors)) {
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
             parent.empty() ? "--force" : "--parent=" + parent,
             "."},
            directory)
    );
    const Value summary =
        wire::parse_json(strings::split(strings::trim(ended.out), "\n").back()).value_or(Value());
    BackupResult made{
        text_at(summary, {"snapshot_id"}).substr(0, kSnapshotIdChars),
        int_at(summary, {"total_bytes_processed"}),
        int_at(summary, {"data_added"})
    };
    if (made.id.empty() || (ended.code != 0 && ended.code != kResticIncomplete)) {
        return restic_failure("backup", ended.code, ended.errors);
    }
    if (const std::string file = unreadable_file(ended.errors, directory); !file.empty()) {
        // Delete the incomplete snapshot so that it cannot be mistaken for a complete one.
        const auto gone = output_of({"forget", made.id});
        return fail(
            ErrorCode::Unavailable,
            "restic could not read {}{}",
            file,
            gone ? "" : fmt::format("; backup {} is incomplete", made.id)
        );
    }
    return made;
}

Result<std::string> Restic::mark_consistent(const std::string& id) {
    NL_TRY_VOID(output_of(
        {"tag",
         fmt::format("--remove={}{}", kConsistencyTag, model::kInconsistentBackup),
         fmt::format("--add={}{}", kConsistencyTag, model::kConsistentBackup),
         id}
    ));
    NL_TRY(const auto all, snapshots(false));
    const auto marked = std::ranges::find(all, id, &ResticSnapshot::original);
    if (marked == all.end()) {
        return fail(ErrorCode::Unavailable, "restic tag did not label the backup {}", id);
    }
    return marked->backup.id;
}

Result<void> Restic::forget(const std::vector<std::string>& ids) {
    std::vector<std::string> args{"forget", "--quiet", "--prune"};
    args.insert(args.end(), ids.begin(), ids.end());
    NL_TRY_VOID(output_of(args));
    return {};
}

Result<void> Restic::verify() {
    NL_TRY_VOID(output_of({"check", "--quiet", "--read-data"}));
    return {};
}

Result<void> Restic::restore(const std::string& id, const std::string& directory) {
    // --no-lock allows restoring from a read-only store.
    std::vector<std::string> args{
        "restore", "--quiet", "--no-lock", "--target=" + directory, id, "--sparse"
    };
    auto restored = output_of(args);
    if (!restored && restored.error().message.contains("unknown flag: --sparse")) {
        // Before version 0.15, restic cannot restore holes.
        args.pop_back();
        restored = output_of(args);
    }
    NL_TRY_VOID(restored);
    return {};
}

}  // namespace nl::backup
