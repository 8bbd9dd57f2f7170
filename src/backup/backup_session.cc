#include "backup/backup_session.h"

#include "base/strings.h"
#include "io/files.h"
#include "wire/json.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

namespace nl::backup {
namespace {

constexpr Duration kBackupQueueTimeout = hours(24);
/// How often the task checks that it still has access to the volume.
constexpr Duration kBackupWatchInterval = seconds(2);
constexpr Duration kWalTransferRetry = minutes(3);
constexpr std::size_t kBackupVerdictBytesMax = 4096;
constexpr std::size_t kReportedBackupsMax = 200;

std::atomic<bool> backup_task_stopped{false};

std::string backup_command_name(std::string_view which, const std::string& task) {
    if (which == "before" || which == "after") {
        return fmt::format("the command `{}` in task \"{}\"", which, task);
    }
    return which == "base" || which == "stream" ? "pg_basebackup"
           : which == "login"                   ? "starting the restored database and logging in"
           : which == "check"                   ? "the check"
           : which == "load"                    ? "loading dump.sql"
                                                : "maintaining the replication slot";
}

}  // namespace

void catch_backup_stop() {
    struct sigaction action{};
    action.sa_handler = [](int) { backup_task_stopped = true; };
    action.sa_flags = SA_RESTART;
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
}

bool is_backup_stopped() {
    return backup_task_stopped;
}

void sleep_for(Duration duration) {
    std::this_thread::sleep_for(std::chrono::nanoseconds(duration.ns));
}

Result<std::string> BackupSession::send_request(
    const char* method, const char* what, const std::string& body, Duration timeout
) {
    constexpr int kFirstServerError = 500;
    for (const WallTime until = now() + timeout;; sleep_for(kBackupRetryInterval)) {
        auto reply = host.request(method, what, body);
        if (reply && reply->status == 200) {
            return std::move(reply->body);
        }
        if (reply && reply->status < kFirstServerError && reply->status != 429) {
            return fail(ErrorCode::InvalidArgument, "{}", reply->body);
        }
        if (now() >= until || is_backup_stopped()) {
            return fail(ErrorCode::Unavailable, "{}", reply ? reply->body : reply.error().message);
        }
    }
}

Result<model::BackupPermit> BackupSession::fetch_permit(Duration timeout) {
    NL_TRY(const std::string json, send_request("GET", "permit", "", timeout));
    return wire::from_json<model::BackupPermit>(json);
}

Result<void> BackupSession::send_report(Duration timeout) {
    NL_TRY_VOID(send_request("PUT", "report", wire::to_json(report), timeout));
    return {};
}

Result<void> BackupSession::await_turn() {
    std::string told;
    for (const WallTime until = now() + kBackupQueueTimeout;;) {
        NL_TRY(permit, fetch_permit(kBackupServerTimeout));
        if (permit.waits_for.empty()) {
            return {};
        }
        if (now() >= until || is_backup_stopped()) {
            return failure("gave up waiting for job \"{}\" to finish", permit.waits_for);
        }
        if (std::exchange(told, permit.waits_for) != permit.waits_for) {
            // Use the same stream as the result, so that the two appear in order.
            host.line("Waiting for job \"{}\" to finish", told);
        }
        sleep_for(kBackupRetryInterval);
    }
}

Result<void> BackupSession::check_permit(Duration timeout) {
    NL_TRY(const model::BackupPermit latest, fetch_permit(timeout));
    if (!latest.waits_for.empty() || latest.paths != permit.paths) {
        return failure("the volume was claimed or released by another job during the operation");
    }
    return {};
}

Result<void> BackupSession::check_can_continue() {
    if (is_backup_stopped()) {
        return fail(ErrorCode::Cancelled, "the backup or restore job was stopped");
    }
    if (check_resources) {
        NL_TRY_VOID(check_resources());
    }
    if (!watches || now() < watched_ + kBackupWatchInterval) {
        return {};
    }
    watched_ = now();
    const Result<void> still = check_permit(Duration{});
    return !still && still.error().code == ErrorCode::Unavailable ? Result<void>() : still;
}

Result<void> BackupSession::run_command(
    const char* which,
    const std::string& task,
    bool is_stoppable,
    Query arguments,
    const std::atomic<bool>* is_cancelled
) {
    arguments.insert(
        arguments.end(), {{"which", which}, {"alloc", permit.command_alloc}, {"task", task}}
    );
    std::string verdict;
    const auto streamed = host.stream_command(std::move(arguments), [&](std::string_view bytes) {
        verdict += verdict.empty() ? strings::trim_left(bytes) : bytes;
        return verdict.size() < kBackupVerdictBytesMax && !(is_stoppable && is_backup_stopped()) &&
               (is_cancelled == nullptr || !*is_cancelled);
    });
    if (verdict == "ok") {
        return {};
    }
    const ErrorCode code = streamed ? ErrorCode::Unavailable : streamed.error().code;
    const bool refused = code == ErrorCode::NotFound || code == ErrorCode::PermissionDenied;
    const bool timed_out = verdict.starts_with(model::kBackupTimeoutPrefix);
    const bool ran = timed_out || verdict.starts_with("exit code");
    if (timed_out) {
        verdict = "timed out after " + verdict.substr(model::kBackupTimeoutPrefix.size());
    }
    return fail(
        refused || ran ? ErrorCode::Aborted : ErrorCode::Unavailable,
        "{} failed: {}",
        backup_command_name(which, task),
        !streamed         ? streamed.error().message
        : verdict.empty() ? "it was interrupted"
                          : verdict
    );
}

Restic BackupSession::make_restic(std::function<Result<void>()> check) {
    if (!check) {
        check = [this] { return check_can_continue(); };
    }
    StringMap environment = host.environment;
    std::erase_if(environment, [](const auto& one) { return one.first.starts_with("NOMAD_"); });
    environment.insert(permit.environment.begin(), permit.environment.end());
    if (permit.order.action != model::kRestoreBackup) {
        // Limit the CPUs as well: priorities apply only within a cgroup, and container engines
        // use separate cgroups.
        const unsigned half = std::max(std::thread::hardware_concurrency() / 2, 1U);
        environment["GOMAXPROCS"] = fmt::format("{}", half);
    }
    return Restic(
        {.program = host.restic,
         .cache = host.cache,
         .repository = permit.repository,
         .environment = std::move(environment),
         .store_options = permit.store_options,
         .keys = permit.keys,
         .check_can_continue = std::move(check)}
    );
}

Result<WalStore> BackupSession::open_wal_store() {
    return WalStore::open(permit, is_backup_stopped, kWalTransferRetry);
}

Result<VolumeDirectory> BackupSession::volume() const {
    std::string path = host.mount;
    for (const std::string& one : permit.paths) {
        path = one.starts_with('/') ? one : fmt::format("{}/{}", host.state, one);
        if (io::exists(path)) {
            break;
        }
    }
    return inspect_volume_directory(path, permit.store_path);
}

void BackupSession::note_list(const std::vector<ResticSnapshot>& all) {
    report.listed = true;
    report.backups.clear();
    for (std::size_t i = all.size() - std::min(all.size(), kReportedBackupsMax); i < all.size();
         ++i) {
        report.backups.push_back(all[i].backup);
    }
}

}  // namespace nl::backup
