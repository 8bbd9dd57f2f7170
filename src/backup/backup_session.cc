#include "backup/backup_session.h"

#include "agent/backups/store_check.h"
#include "backup/permitted_store.h"
#include "base/strings.h"
#include "io/entropy.h"
#include "io/files.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

namespace nl::backup {
namespace {

constexpr Duration kBackupQueueTimeout = hours(24);
/// How often the task checks that it still has access to the volume.
constexpr Duration kBackupWatchInterval = seconds(2);
constexpr std::size_t kBackupVerdictBytesMax = 4096;
constexpr std::size_t kReportedBackupsMax = 200;

std::atomic<bool> backup_task_stopped{false};

std::string backup_command_name(std::string_view which, const std::string& task) {
    if (which == "before" || which == "after") {
        return fmt::format("the command `{}` in task \"{}\"", which, task);
    }
    return which == "stream"  ? "pg_basebackup"
           : which == "login" ? "starting the restored database and logging in"
           : which == "check" ? "the check"
           : which == "load"  ? "loading dump.sql"
                              : "maintaining the replication slot";
}

}  // namespace

CommandEnd decode_command_end(const std::string& name, std::string_view line) {
    using enum CommandEnd::Kind;
    constexpr std::string_view kExitPrefix = "exit code ";
    constexpr int kKilledExitCode = 128 + SIGKILL;
    const auto error = [&](ErrorCode code, std::string_view reason) {
        return fail(code, "{} failed: {}", name, reason);
    };
    if (line == "ok") {
        return {};
    }
    if (line.starts_with(model::kBackupTimeoutPrefix)) {
        const std::string limit(line.substr(model::kBackupTimeoutPrefix.size()));
        return {Failed, error(ErrorCode::Aborted, "timed out after " + limit)};
    }
    if (!line.starts_with(kExitPrefix)) {
        return {
            Prevented, error(ErrorCode::Unavailable, line.empty() ? "it was interrupted" : line)
        };
    }
    int exit_code = 0;
    std::from_chars(line.data() + kExitPrefix.size(), line.data() + line.size(), exit_code);
    CommandEnd out{
        exit_code == kKilledExitCode ? Prevented : Failed, error(ErrorCode::Aborted, line)
    };
    if (const std::size_t at = line.rfind(model::kCheckNotRunPrefix); at != std::string::npos) {
        out.kind = Prevented;
        out.obstacle = line.substr(at + model::kCheckNotRunPrefix.size());
    }
    return out;
}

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
    NL_TRY(facts, wire::from_json<api::PermitFacts>(json));
    return wire::from_json<model::BackupPermit>(json);
}

Result<void> BackupSession::send_report(Duration timeout) {
    const Value body = api::with_facts(wire::to_value(report), wire::to_value(report_facts));
    NL_TRY_VOID(send_request("PUT", "report", wire::write_json(body), timeout));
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

CommandEnd BackupSession::run_to_end(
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
    const std::string name = backup_command_name(which, task);
    if (streamed || !verdict.empty()) {
        return decode_command_end(name, verdict);
    }
    const Error& error = streamed.error();
    const bool refused =
        error.code == ErrorCode::NotFound || error.code == ErrorCode::PermissionDenied;
    return {
        CommandEnd::Kind::Prevented,
        fail(
            refused ? ErrorCode::Aborted : ErrorCode::Unavailable,
            "{} failed: {}",
            name,
            error.message
        )
    };
}

Result<void> BackupSession::check_store(agent::StoreUse use) {
    const auto seen = agent::observe_store(permit.store_path, host.state, facts.store, use);
    // Reading another store raises no condition.
    if (use != agent::StoreUse::Read || seen.wrong_path.empty()) {
        report_facts.store = seen;
    }
    return agent::require_own_store(seen, facts.store);
}

Restic BackupSession::make_restic(std::function<Result<void>()> check) {
    // Other threads have loops of their own, which report a failure and try again.
    const bool waits = !check && permit.store_path.empty() && !permit.wal_directory.empty();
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
    Restic::Options options{
        .program = host.restic,
        .cache = host.cache,
        .repository = permit.repository,
        .environment = std::move(environment),
        .store_options = permit.store_options,
        .keys = permit.keys,
        .check_can_continue = std::move(check)
    };
    if (waits) {
        options.await_store = [this] { return await_bucket(); };
        options.may_delete = [this] { return may_delete_backups(); };
        options.on_wait = [this](const Error& reason) { print_wait(reason); };
    }
    return Restic(std::move(options));
}

void BackupSession::print_wait(const Error& reason) const {
    host.line("{}", io::describe_store_wait(reason));
}

Result<std::unique_ptr<drivers::OutputStore>> BackupSession::open_repository_store() {
    return open_store_of_restic(permit, is_backup_stopped, [this](const Error& reason) {
        print_wait(reason);
    });
}

Result<bool> BackupSession::await_bucket() {
    bool has_waited = false;
    NL_TRY(
        const auto store,
        open_store_of_restic(
            permit,
            is_backup_stopped,
            [&](const Error& reason) {
                has_waited = true;
                print_wait(reason);
            }
        )
    );
    NL_TRY_VOID(store->list(repository_directory(permit) + "keys/"));
    return has_waited;
}

// Deleting an object that does not exist needs the same permission, and succeeds.
bool BackupSession::may_delete_backups() {
    const auto store = open_repository_store();
    return !store ||
           std::ranges::none_of(std::array{"snapshots", "index", "data"}, [&](const char* kind) {
               const auto removed =
                   (*store)->remove(fmt::format("{}{}/absent", repository_directory(permit), kind));
               return !removed && removed.error().code == ErrorCode::PermissionDenied;
           });
}

Result<void> BackupSession::check_bucket_is_writable() {
    if (!permit.store_path.empty() || permit.bucket.empty()) {
        return {};
    }
    NL_TRY(const auto store, open_repository_store());
    const std::string name = agent::kTestLocksDirectory + io::random_uuid().str();
    NL_TRY_VOID_OR(store->put(name, ""), "cannot write to the store");
    // restic copes with a key that may not even delete locks, although slowly.
    static_cast<void>(store->remove(name));
    return {};
}

Result<WalStore> BackupSession::open_wal_store() {
    return WalStore::open(permit, is_backup_stopped, io::kS3RetryFor, [this](const Error& reason) {
        print_wait(reason);
    });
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
