// The task of a backup job (model/volume_backup.h). The driver starts this hidden command on the
// volume's node, with the task's own socket as the API's address and its identity as the token.
#include "api/backups/empty_volume.h"
#include "base/strings.h"
#include "cli/backup/consistent_copy.h"
#include "cli/backup/restic.h"
#include "cli/backup/volume_directory.h"
#include "cli/context.h"
#include "wire/json.h"

#include <algorithm>
#include <csignal>
#include <thread>
#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kBackupRetryInterval = seconds(1);
/// How long to retry while no server is reachable, such as during an election or an agent restart.
constexpr Duration kBackupServerTimeout = minutes(10);
constexpr Duration kBackupQueueTimeout = hours(24);
/// How often the task checks that it still has access to the volume.
constexpr Duration kBackupWatchInterval = seconds(2);
constexpr std::size_t kBackupVerdictBytesMax = 4096;
constexpr std::size_t kReportedBackupsMax = 200;
/// A volume that is larger than this and has been idle for this long is read in place, which takes
/// no space and skips unchanged files.
constexpr std::int64_t kAlwaysCopiedBytesMax = 256 << 20;
constexpr Duration kIdleVolumeAge = minutes(10);

volatile std::sig_atomic_t backup_task_stopped = 0;

void catch_backup_stop() {
    struct sigaction action{};
    action.sa_handler = [](int) { backup_task_stopped = 1; };
    action.sa_flags = SA_RESTART;
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
}

/// Returns the warning for the restore of a backup that is not known to be consistent, or "".
std::string restore_warning(const model::VolumeBackup& backup, bool has_dump) {
    if (backup.consistency == model::kConsistentBackup) {
        return "";
    }
    return fmt::format(
        "Warning: backup {} {}, so a database in it may be corrupt even if it starts. {}",
        backup.id,
        backup.consistency.empty() ? "was not checked for files that changed while they were read"
                                   : "is inconsistent: files changed while they were read",
        has_dump ? "Load the restored dump.sql before the database is used; see \"Consistency\" in "
                   "docs/guides/backups.md."
                 : "Check the database before it is used, or restore a consistent backup with "
                   "-backup."
    );
}

class BackupTaskRun {
public:
    BackupTaskRun(Context& context, Api& api) : context_(context), api_(api) {}

    /// Performs the requested operation and reports the result to the servers.
    Result<void> run() {
        Result<void> done = work();
        report_.error = done ? "" : done.error().message;
        const auto told =
            send_request("PUT", "report", wire::to_json(report_), kBackupServerTimeout);
        if (done && !told) {
            return failure_of(
                told.error(),
                "the operation succeeded, but its result could not be reported to a server"
            );
        }
        return done;
    }

private:
    WallTime now() const { return context_.env().now(); }

    /// Sends a request, retrying until the timeout. Errors: Unavailable if no server responded; any
    /// other error is the server's rejection.
    Result<std::string> send_request(
        const char* method, const char* what, const std::string& body, Duration timeout
    ) {
        constexpr int kFirstServerError = 500;
        for (const WallTime until = now() + timeout;; context_.env().sleep(kBackupRetryInterval)) {
            auto reply = api_.exchange(method, {"volume", "backup-task", what}, {}, body);
            if (reply && reply->status == 200) {
                return std::move(reply->body);
            }
            if (reply && reply->status < kFirstServerError && reply->status != 429) {
                return fail(ErrorCode::InvalidArgument, "{}", reply->body);
            }
            if (now() >= until || backup_task_stopped != 0) {
                return fail(
                    ErrorCode::Unavailable, "{}", reply ? reply->body : reply.error().message
                );
            }
        }
    }

    Result<model::BackupPermit> fetch_permit(Duration timeout) {
        NL_TRY(const std::string json, send_request("GET", "permit", "", timeout));
        return wire::from_json<model::BackupPermit>(json);
    }

    Result<void> await_turn() {
        std::string told;
        for (const WallTime until = now() + kBackupQueueTimeout;;) {
            NL_TRY(permit_, fetch_permit(kBackupServerTimeout));
            if (permit_.waits_for.empty()) {
                return {};
            }
            if (now() >= until || backup_task_stopped != 0) {
                return failure("gave up waiting for job \"{}\" to finish", permit_.waits_for);
            }
            if (std::exchange(told, permit_.waits_for) != permit_.waits_for) {
                // Use the same stream as the result, so that the two appear in order.
                context_.line("Waiting for job \"{}\" to finish", told);
            }
            context_.env().sleep(kBackupRetryInterval);
        }
    }

    /// Returns an error if the operation must stop. A mounted volume must be released when the
    /// allocation that mounted it stops, and a restore must stop when a job claims the volume.
    Result<void> check_can_continue() {
        if (backup_task_stopped != 0) {
            return fail(ErrorCode::Cancelled, "the backup or restore job was stopped");
        }
        if (!watches_ || now() < watched_ + kBackupWatchInterval) {
            return {};
        }
        watched_ = now();
        const Result<void> still = check_permit(Duration{});
        return !still && still.error().code == ErrorCode::Unavailable ? Result<void>() : still;
    }

    Result<void> check_permit(Duration timeout) {
        NL_TRY(const model::BackupPermit permit, fetch_permit(timeout));
        if (!permit.waits_for.empty() || permit.paths != permit_.paths) {
            return failure("the volume was claimed or released by another job during the operation"
            );
        }
        return {};
    }

    Restic make_restic() {
        StringMap environment = context_.env().variables_with_prefix("");
        std::erase_if(environment, [](const auto& one) { return one.first.starts_with("NOMAD_"); });
        environment.insert(permit_.environment.begin(), permit_.environment.end());
        if (permit_.order.action != model::kRestoreBackup) {
            // Limit the CPUs as well: priorities apply only within a cgroup, and container engines
            // use separate cgroups.
            const unsigned half = std::max(std::thread::hardware_concurrency() / 2, 1U);
            environment["GOMAXPROCS"] = fmt::format("{}", half);
        }
        return Restic(
            {.program = context_.text("restic"),
             .cache = context_.text("cache"),
             .repository = permit_.repository,
             .environment = std::move(environment),
             .store_options = permit_.store_options,
             .keys = permit_.keys,
             .check_can_continue = [this] { return check_can_continue(); }}
        );
    }

    Result<VolumeDirectory> volume() const {
        std::string path = context_.text("mount");
        for (const std::string& one : permit_.paths) {
            path = one.starts_with('/') ? one : fmt::format("{}/{}", context_.text("state"), one);
            if (context_.env().file_exists(path)) {
                break;
            }
        }
        return inspect_volume_directory(path, permit_.store_path);
    }

    Result<void> work() {
        NL_TRY_VOID(await_turn());
        report_.series = permit_.series;
        const std::string& action = permit_.order.action;
        Restic restic = make_restic();
        if (action == model::kBackUp) {
            return back_up(restic);
        }
        auto opened = restic.open(false);
        if (action == model::kListBackups && !opened &&
            opened.error().code == ErrorCode::NotFound) {
            context_.line("The store has no backups of \"{}\"", permit_.order.name);
            return {};
        }
        NL_TRY(const auto all, std::move(opened));
        note_list(all);
        if (action == model::kRestoreBackup) {
            return restore(restic, all);
        }
        if (action == model::kListBackups) {
            print_list(all);
            return {};
        }
        if (all.empty()) {
            return failure("no backup of this volume was found in the store");
        }
        NL_TRY_VOID(restic.verify());
        context_.line(
            "Verified the backups of \"{}\": {} read in full, without errors",
            permit_.order.name,
            all.size()
        );
        return {};
    }

    void note_list(const std::vector<ResticSnapshot>& all) {
        report_.listed = true;
        report_.backups.clear();
        for (std::size_t i = all.size() - std::min(all.size(), kReportedBackupsMax); i < all.size();
             ++i) {
            report_.backups.push_back(all[i].backup);
        }
    }

    void print_list(const std::vector<ResticSnapshot>& all) const {
        std::vector<Row> rows{{"ID", "Time", "Node", "Consistency"}};
        for (const ResticSnapshot& one : all) {
            rows.push_back(
                {one.backup.id,
                 context_.time(WallTime{one.backup.time}),
                 one.backup.node,
                 one.backup.consistency.empty() ? "unknown" : one.backup.consistency}
            );
        }
        context_.line("{}", table(rows));
        if (std::ranges::any_of(all, [](const ResticSnapshot& one) {
                return one.backup.consistency != model::kConsistentBackup;
            })) {
            context_.line(
                "\nA database in a backup that is not consistent may be corrupt; see "
                "\"Consistency\" in docs/guides/backups.md."
            );
        }
    }

    /// Runs a hook command. Errors: Unavailable if no server reported its exit status.
    Result<void> run_command_once(const char* which, bool stoppable) {
        std::string verdict;
        const auto streamed = api_.stream(
            {"volume", "backup-task", "command"},
            {{"which", which}, {"alloc", permit_.command_alloc}, {"task", permit_.command_task}},
            [&](std::string_view bytes) {
                verdict += verdict.empty() ? strings::trim_left(bytes) : bytes;
                return verdict.size() < kBackupVerdictBytesMax &&
                       !(stoppable && backup_task_stopped != 0);
            }
        );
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
            "the command `{}` in task \"{}\" failed: {}",
            which,
            permit_.command_task,
            !streamed         ? streamed.error().message
            : verdict.empty() ? "it was interrupted"
                              : verdict
        );
    }

    /// Runs the `after` hook. It thaws what `before` froze, so it is retried until a server runs
    /// it.
    Result<void> run_after() {
        if (permit_.command_alloc.empty() || permit_.order.plan.after.empty()) {
            return {};
        }
        for (const WallTime until = now() + kBackupServerTimeout;;) {
            Result<void> done = run_command_once("after", false);
            if (done || done.error().code != ErrorCode::Unavailable || now() >= until) {
                return done;
            }
            context_.env().sleep(kBackupRetryInterval);
        }
    }

    Result<Restic::BackupResult> snapshot(Restic& restic, const std::vector<ResticSnapshot>& all) {
        if (!permit_.command_alloc.empty() && !permit_.order.plan.before.empty()) {
            NL_TRY_VOID(run_command_once("before", true));
        }
        NL_TRY(const VolumeDirectory directory, volume());
        if (directory.empty) {
            return failure("{}", api::kEmptyVolumeError);
        }
        for (const ResticSnapshot& one : all) {
            parent_ = one.backup.series == permit_.series ? one.backup.id : parent_;
        }
        watches_ = permit_.order.type == "csi" && !permit_.paths.empty();
        auto made = upload_consistently(restic, directory);
        watches_ = false;
        return made;
    }

    Result<Restic::BackupResult> upload(
        Restic& restic, const std::string& path, const std::string& root, std::string_view label
    ) {
        const model::VolumeBackup backup{
            .node = permit_.node, .series = permit_.series, .consistency = std::string(label)
        };
        return restic.back_up(path, {backup, root, permit_.continues}, parent_);
    }

    Result<ConsistentCopy> copy_volume(const std::string& path, std::int64_t disk_bytes) {
        auto copy = make_consistent_copy(
            {.volume = path,
             .disk_bytes = disk_bytes,
             .parent = context_.text("state") + "/backups/copies",
             .writers = permit_.writers,
             .max_pause = permit_.order.plan.max_pause.value_or(model::kBackupPauseDefault),
             .check_can_continue = [this] { return check_can_continue(); }}
        );
        if (copy && copy->pause > Duration{}) {
            context_.line(
                "Paused the volume's writers for {} ms", copy->pause.ns / milliseconds(1).ns
            );
        }
        return copy;
    }

    /// Uploads the volume itself, and sets `is_unchanged_` if nothing changed meanwhile.
    Result<Restic::BackupResult> upload_in_place(Restic& restic, const VolumeDirectory& directory) {
        const auto before = survey_volume(directory.path);
        const bool is_watched = before && expose_later_writes(directory.path, *before);
        NL_TRY(
            auto made, upload(restic, directory.path, directory.root, model::kInconsistentBackup)
        );
        const auto after = survey_volume(directory.path);
        is_unchanged_ = is_watched && after && after->digest == before->digest;
        return made;
    }

    /// An inconsistent backup is better than none, so it is the fallback, with a warning.
    Result<Restic::BackupResult> upload_consistently(
        Restic& restic, const VolumeDirectory& directory
    ) {
        const VolumeSurvey survey = survey_volume(directory.path).value_or(VolumeSurvey{});
        const bool may_pause =
            !permit_.writers.empty() && permit_.order.plan.max_pause != Duration{};
        std::optional<Restic::BackupResult> in_place;
        if (survey.disk_bytes > kAlwaysCopiedBytesMax &&
            (!may_pause || survey.last_change + kIdleVolumeAge < now())) {
            NL_TRY(in_place, upload_in_place(restic, directory));
            if (is_unchanged_) {
                return *in_place;
            }
        }
        const auto copy =
            !in_place || may_pause
                ? copy_volume(directory.path, survey.disk_bytes)
                : failure(
                      "max_pause is 0, or a program outside this node's allocations writes to it"
                  );
        if (copy) {
            superseded_ = in_place ? in_place->id : "";
            return upload(restic, copy->files->path(), directory.root, model::kConsistentBackup);
        }
        if (!in_place) {
            NL_TRY(in_place, upload_in_place(restic, directory));
        }
        if (!is_unchanged_) {
            report_.warning = fmt::format(
                "files changed while they were read, so a database in the backup may be corrupt. "
                "The volume could not be copied at one instant, because {}. Alternatively, stop "
                "the writes or dump the database with -before",
                copy.error().message
            );
        }
        return *in_place;
    }

    Result<void> back_up(Restic& restic) {
        // Run the checks that can fail early before anything is frozen.
        NL_TRY_VOID(volume());
        NL_TRY(auto all, restic.open(true));
        auto made = snapshot(restic, all);
        const Result<void> thawed = run_after();
        if (!made) {
            made.error().message += thawed ? "" : "; " + thawed.error().message;
            return std::unexpected(made.error());
        }
        if (is_unchanged_) {
            // The label is added only now, so that an interruption cannot leave a false one.
            const auto marked = restic.mark_consistent(made->id);
            made->id = marked.value_or(made->id);
            report_.warning = marked ? "" : "it could not be labeled: " + marked.error().message;
        }
        report_.backup_id = made->id;
        report_.size_bytes = made->size_bytes;
        report_.added_bytes = made->added_bytes;
        context_.line(
            "Backed up \"{}\" as {}: {}; added to the store: {}",
            permit_.order.name,
            made->id,
            binary_size(static_cast<std::uint64_t>(made->size_bytes)),
            binary_size(static_cast<std::uint64_t>(made->added_bytes))
        );
        if (!report_.warning.empty()) {
            context_.line("Warning: the backup is inconsistent: {}.", report_.warning);
        }
        NL_TRY_VOID(thawed);
        if (!superseded_.empty()) {
            NL_TRY_VOID_OR(
                restic.forget({superseded_}),
                "the backup succeeded, but its first attempt could not be removed"
            );
        }
        NL_TRY(all, restic.snapshots(false));
        note_list(all);
        auto expired = expired_snapshots(all, permit_.series, permit_.order.plan.keep);
        // This node's clock may lag that of the node that took the previous backup.
        std::erase(expired, made->id);
        if (expired.empty()) {
            return {};
        }
        NL_TRY_VOID_OR(
            restic.forget(expired), "the backup succeeded, but older backups could not be removed"
        );
        std::erase_if(all, [&](const ResticSnapshot& one) {
            return std::ranges::count(expired, one.backup.id) > 0;
        });
        note_list(all);
        context_.line("Removed older backups: {}", join(expired, ", "));
        return {};
    }

    Result<void> restore(Restic& restic, const std::vector<ResticSnapshot>& all) {
        const model::BackupOrder& order = permit_.order;
        NL_TRY(
            const ResticSnapshot chosen,
            choose_snapshot(all, order.backup_id, permit_.series, permit_.continues)
        );
        NL_TRY(const VolumeDirectory directory, volume());
        if (!directory.empty && !order.replace) {
            return failure(
                "volume \"{}\" is not empty; use -replace to overwrite its contents with the "
                "backup",
                order.name
            );
        }
        watches_ = true;
        const auto fill = [&](const std::string& into) -> Result<void> {
            NL_TRY_VOID(restic.restore(chosen.backup.id, into));
            return check_permit(kBackupServerTimeout);
        };
        NL_TRY_VOID(replace_volume_content(directory, chosen.root, fill));
        context_.line(
            "Restored backup {} of {} into \"{}\". Data written after that time is not included.",
            chosen.backup.id,
            context_.time(WallTime{chosen.backup.time}),
            order.name
        );
        report_.restored = chosen.backup;
        if (const model::VolumeBackup& newest = all.back().backup;
            newest.series != chosen.backup.series) {
            context_.line(
                "The store has a newer backup of another volume with this name: {} of {}, from "
                "node \"{}\".",
                newest.id,
                context_.time(WallTime{newest.time}),
                newest.node
            );
        }
        const bool has_dump = context_.env().file_exists(directory.path + "/dump.sql");
        if (const std::string warning = restore_warning(chosen.backup, has_dump);
            !warning.empty()) {
            context_.line("{}", warning);
        }
        return {};
    }

    Context& context_;
    Api& api_;
    model::BackupPermit permit_;
    model::BackupReport report_;
    /// The volume's previous backup.
    std::string parent_;
    /// The backup was read in place, and no file changed meanwhile.
    bool is_unchanged_{false};
    /// An inconsistent backup that this task has replaced with a consistent one.
    std::string superseded_;
    bool watches_{false};
    WallTime watched_;
};

Result<int> run_backup_task(Context& context, Api& api) {
    if (context.text("restic").empty()) {
        return failure(
            "This command is used internally by backup jobs; run `volume backup` to start a backup"
        );
    }
    catch_backup_stop();
    yield_to_other_tasks();
    const Result<void> done = BackupTaskRun(context, api).run();
    if (done) {
        return 0;
    }
    // The driver copies this file into the task's last event. The log is the fallback.
    if (!context.env().write_file(context.text("failure"), done.error().message)) {
        context.error("Failed to write the failure reason to the file that the task driver reads");
    }
    return failure_of(done.error(), "Error");
}

}  // namespace

void add_backup_task_commands(Registry& registry) {
    registry.add(model::kBackupTaskCommand, "Run the task of a backup job", run_backup_task)
        .hidden()
        .help("Nodes run this internal command for `volume backup` and `volume restore`.")
        .text_flag("restic", "The path of the restic executable.")
        .text_flag("cache", "The restic cache directory.")
        .text_flag("state", "The client's state directory.")
        .text_flag("mount", "The volume's mount path, if the task has claimed it.")
        .text_flag("failure", "The file to which a failure reason is written.");
}

}  // namespace nl::cli
