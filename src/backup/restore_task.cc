// The tasks that restore a backup into a volume, or into a scratch directory to test it. Both fill
// a directory in the same way, so a test proves what a restore would do.
#include "backup/archive_fence.h"
#include "backup/backup_session.h"
#include "backup/helper_check.h"
#include "backup/postgres_recovery.h"
#include "backup/postgres_settings.h"
#include "backup/replaced_files.h"
#include "backup/replica_set.h"
#include "backup/restic_messages.h"
#include "backup/restorability.h"
#include "backup/restore_advice.h"
#include "backup/volume_copy.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "io/file_system.h"
#include "io/files.h"
#include "model/backup_directories.h"

#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace nl::backup {
namespace {

/// While a volume is younger than this, a restore may well be meant for the one that it replaced.
constexpr Duration kNewHistoryAge = hours(7 * 24);
/// Within this time, a running database's archiver has uploaded a commit or reported a failure.
constexpr Duration kArchiveLag = seconds(13);
/// The command "login" leaves this file in the shared directory if it cannot tell.
constexpr const char* kUnverifiedFile = "unverified";
/// Only this task can reach its working directory.
constexpr const char* kPrivateScratchPath = api::kRestoredFilesPath;

Result<void> rename_scratch(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0) {
        return failure("cannot move {} to {}: {}", from, to, std::strerror(errno));
    }
    return {};
}

bool is_out_of_resources(const Error& error) {
    return error.code == ErrorCode::ResourceExhausted || reports_full_disk(error.message);
}

void remove_private_scratch() {
    std::error_code error;
    std::filesystem::remove_all(kPrivateScratchPath, error);
}

class RestoreTask {
public:
    RestoreTask(BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all)
        : session_(session),
          host_(session.host),
          permit_(session.permit),
          order_(session.permit.order),
          restic_(restic),
          all_(all) {}

    Result<void> restore() {
        NL_TRY(const VolumeDirectory directory, session_.volume());
        const bool is_same_name =
            order_.from_name == order_.name && order_.from_type == order_.type;
        own_files_ = is_same_name ? directory.path : "";
        old_files_.emplace(session_, directory, all_);
        if (directory.empty || order_.replace) {
            old_files_->save_wal(store_);
        }
        if (!is_same_name) {
            NL_TRY_VOID(await_source_archive());
        }
        if (const Result<void> chosen = choose(); !chosen) {
            session_.report_facts.has_no_backup = chosen.error().code == ErrorCode::NotFound;
            return chosen;
        }
        if (!directory.empty && !order_.replace) {
            return failure(
                "volume \"{}\" is not empty; use -replace to overwrite its contents with the "
                "backup",
                order_.name
            );
        }
        // A lost volume comes back under its own ID, into an empty directory.
        const bool is_lost = is_same_name && !PostgresDirectory::find(directory.path) &&
                             history_of(all_, archives_, permit_.series);
        if (!is_lost && members_.empty()) {
            NL_TRY_VOID(check_history_is_unambiguous());
        }
        NL_TRY_VOID(check_database_is_unambiguous());
        session_.watches = true;
        auto takeover = is_lost ? takeover_of_old_archive() : std::nullopt;
        may_advise_force_ = !takeover;
        const auto kept = replace(directory, is_same_name, takeover);
        if (!kept) {
            if (takeover) {
                takeover->abort();
            }
            return explain_failure(kept.error(), directory);
        }
        old_files_->note_restored(plan_.snapshot.backup.id);
        session_.report.restored = plan_.snapshot.backup;
        session_.report.warning = check_.outcome == Outcome::NotRun ? check_.reason : "";
        print_result(fmt::format("\"{}\"", order_.name));
        if (!reverted_settings_.empty()) {
            host_.line(
                "Warning: ALTER SYSTEM has changed these settings since the backup, and the "
                "restore takes them back: {}.",
                fmt::join(reverted_settings_, ", ")
            );
        }
        if (!kept->empty()) {
            host_.line(
                "The volume's old files are kept. Once {}, delete them on node \"{}\" with: rm -r "
                "{}",
                old_files_->has_unsaved_wal() ? "you need none of their transactions"
                                              : "the database works",
                permit_.node,
                shell_quote(*kept)
            );
        }
        print_skipped_archives();
        return {};
    }

    Result<void> test() {
        NL_TRY_VOID(choose());
        // The node's tasks share this disk, and replaying WAL needs space too.
        disk_reserve_ = node_reserve_bytes(".");
        const std::int64_t needed =
            permit_.size_bytes + std::max(permit_.size_bytes, disk_reserve_);
        if (const std::int64_t free = free_disk_bytes("."); free < needed) {
            return skip_test(fmt::format(
                "the test needs {} of disk space in the node's data directory, but only {} is free",
                binary_size(static_cast<std::uint64_t>(needed)),
                binary_size(static_cast<std::uint64_t>(free))
            ));
        }
        session_.check_resources = [reserve = disk_reserve_] {
            return check_node_resources(reserve);
        };
        const Result<void> done = restore_and_check();
        remove_private_scratch();
        if (done && session_.report.warning.empty()) {
            print_skipped_archives();
        }
        return done;
    }

private:
    using Outcome = CheckResult::Outcome;

    /// A lack of room says nothing about the backup, so it fails only a test that a user waits for.
    Result<void> skip_test(const std::string& reason) {
        session_.report.warning = reason;
        if (order_.is_manual) {
            return failure("the test could not run: {}", reason);
        }
        host_.line("The test was skipped: {}.", reason);
        return {};
    }

    std::optional<ArchiveTakeover> takeover_of_old_archive() {
        const WalArchive* latest = nullptr;
        for (const WalArchive& one : archives_) {
            if (one.series == permit_.series &&
                (latest == nullptr || latest->start_time < one.start_time)) {
                latest = &one;
            }
        }
        if (latest == nullptr || !store_) {
            return std::nullopt;
        }
        return ArchiveTakeover(session_, *store_, *latest);
    }

    /// Returns the path of the old files if they are kept.
    Result<std::string> replace(
        const VolumeDirectory& directory,
        bool is_same_name,
        std::optional<ArchiveTakeover>& takeover
    ) {
        if (takeover) {
            NL_TRY_VOID(takeover->begin());
            NL_TRY_VOID(choose());
        }
        bool keeps_old = false;
        const auto fill_volume = [&](const std::string& into) -> Result<void> {
            NL_TRY_VOID(fill_skipping_failed(into, is_same_name));
            if (const auto data = PostgresDirectory::find(into)) {
                NL_TRY_VOID(old_files_->check_nothing_is_missing(*data, plan_, last_commit_));
            }
            NL_TRY_VOID(verify_login(into, is_same_name));
            if (const auto data = PostgresDirectory::find(into);
                data && check_.outcome == Outcome::NotRun) {
                NL_TRY_VOID(link_pending_wal(*data));
            }
            keeps_old = old_files_->has_unsaved_wal();
            if (check_.outcome == Outcome::NotRun && !old_files_->is_dispensable()) {
                NL_TRY(keeps_old, can_keep_old_files(into));
            }
            NL_TRY_VOID(session_.check_permit(kBackupServerTimeout));
            return takeover ? takeover->commit() : Result<void>();
        };
        return replace_volume_content(directory, plan_.snapshot.root, fill_volume, [&] {
            return keeps_old;
        });
    }

    /// Fails if the old files have to make room for the recovery, and the user has not agreed.
    Result<bool> can_keep_old_files(const std::string& into) const {
        NL_TRY(const PostgresDirectory data, PostgresDirectory::find(into));
        const bool has_not_fitted = check_.has_filled_disk && io::is_on_one_file_system(into, ".");
        const bool has_space =
            !has_not_fitted &&
            free_disk_bytes(into) >= pending_wal_bytes(data) + node_reserve_bytes(into);
        if (has_space || !may_advise_force_) {
            return true;
        }
        if (!order_.force) {
            return failure(
                "the disk has no space for PostgreSQL to recover next to the volume's old files, "
                "and the backup could not be checked: {}. The volume is unchanged. Free space, or "
                "add -force, which deletes the old files before the recovery starts",
                check_.reason
            );
        }
        host_.line("The volume's old files are deleted to make space for the recovery.");
        return false;
    }

    static std::unexpected<Error> explain_failure(Error error, const VolumeDirectory& directory) {
        if (is_out_of_resources(error) && !directory.empty) {
            error.message +=
                ". The volume is unchanged, and its disk has no room for both the old files and "
                "the "
                "restored ones: free space, or restore on another node with -create -from and "
                "-node";
        }
        return std::unexpected(std::move(error));
    }

    std::string describe_histories(const std::vector<BackupHistory>& histories) const {
        std::string out;
        for (const BackupHistory& one : histories) {
            out += fmt::format(
                "\n  -backup {} ({} to {})", one.series, host_.time(one.first), host_.time(one.last)
            );
        }
        return out;
    }

    /// A database that was created in place of a deleted one is backed up within seconds.
    Result<void> check_history_is_unambiguous() const {
        const std::string& series = plan_.snapshot.backup.series;
        const auto own = history_of(all_, archives_, series);
        auto histories = earlier_histories(all_, archives_, series);
        if (!order_.backup_id.empty() || order_.target_time != 0 || plan_.archives.empty() ||
            !own || histories.empty() || own->first + kNewHistoryAge < session_.now()) {
            return {};
        }
        histories.push_back(*own);
        return failure(
            "several volumes have had the name \"{}\", and the newest may be empty. Choose one:{}",
            order_.from_name,
            describe_histories(histories)
        );
    }

    /// Earlier releases did not label their backups, but a base backup's WAL names its database.
    void identify_base_backups() {
        StringMap by_archive;
        for (ResticSnapshot& one : all_) {
            const auto archive = std::ranges::find(archives_, one.backup.archive, &WalArchive::id);
            if (!one.database.empty() || archive == archives_.end() || !store_ ||
                one.backup.series != plan_.snapshot.backup.series) {
                continue;
            }
            if (!by_archive.contains(archive->id)) {
                by_archive[archive->id] =
                    database_identity(store_->last_segment_header(*archive).value_or(""));
            }
            one.database = by_archive.at(archive->id);
        }
    }

    /// The same holds for a database that was created in a volume whose files were deleted.
    Result<void> check_database_is_unambiguous() {
        if (!order_.backup_id.empty() || order_.target_time != 0 || !members_.empty()) {
            return {};
        }
        identify_base_backups();
        auto histories = competing_histories(
            all_, archives_, plan_.snapshot.backup.id, session_.now() - kNewHistoryAge
        );
        if (histories.empty()) {
            return {};
        }
        if (!plan_.archives.empty()) {
            // Unlike an archive's ID, this asks for the latest state, so missing commits count.
            histories.back().selector = plan_.snapshot.backup.series;
        }
        const std::string problem = fmt::format(
            "the database in \"{}\" was created anew within the last week, and may be empty",
            order_.from_name
        );
        const std::string choices = describe_database_histories(session_, histories);
        // A copy, such as a nightly one for staging, leaves the original as it is.
        if (session_.facts.restore.can_ask_user && order_.from_name == order_.name) {
            host_.line("{}", strings::trim_left(choices));
            return failure(
                "{}. The volume is unchanged; choose a database with one of the commands above",
                problem
            );
        }
        host_.line("Warning: {}. The newest is restored.{}", problem, choices);
        return {};
    }

    /// Lets PostgreSQL recover in the helper task, while the volume still has its old files.
    Result<void> verify_login(const std::string& into, bool continues_archive) {
        const auto data = PostgresDirectory::find(into);
        if (is_closed_ && !order_.force) {
            print_restore_choices(session_, all_, plan_.snapshot.backup);
            return failure(
                "{} The volume is unchanged.", inconsistency_warning(plan_.snapshot.backup)
            );
        }
        if (!data || order_.as_is || is_closed_ || data->files.has("standby.signal")) {
            return {};
        }
        if (std::string reason = reason_not_to_verify(into); !reason.empty()) {
            check_ = {Outcome::NotRun, std::move(reason)};
            return {};
        }
        const std::string relative = data->relative;
        NL_TRY(const ConfinedDirectory shared, ConfinedDirectory::open(kSharedDirectory));
        NL_TRY(const FileOwner owner, data->files.owner());
        NL_TRY_VOID(move_tree(into, kPrivateScratchPath));
        if (!permit_.password.empty()) {
            NL_TRY_VOID(shared.write(model::kPasswordFile, permit_.password));
            const std::string file = shared.path() + "/" + model::kPasswordFile;
            if (::lchown(file.c_str(), owner.uid, owner.gid) != 0 && errno != EPERM) {
                return failure("cannot give the password to the helper: {}", std::strerror(errno));
            }
        }
        const auto checked = check_in_helper("login", relative);
        NL_TRY_VOID(shared.remove(model::kPasswordFile));
        NL_TRY(check_, checked);
        if (check_.outcome == Outcome::Failed && !order_.force) {
            remove_private_scratch();
            return failure(
                "{}. The volume is unchanged; choose another point with -time or -backup of "
                "`volume restore`{}",
                check_.reason,
                may_advise_force_ ? ", or accept this one with its -force" : ""
            );
        }
        if (check_.outcome == Outcome::NotRun) {
            // A recovery that was cut off may have taken a failed read for the end of the WAL.
            remove_private_scratch();
            NL_TRY_VOID(io::make_directories(into, S_IRWXU));
            return fill(into, continues_archive);
        }
        NL_TRY_VOID(move_tree(kPrivateScratchPath, into));
        if (const auto reason = shared.read(kUnverifiedFile)) {
            check_ = {Outcome::NotRun, std::string(strings::trim(*reason))};
        }
        is_verified_ = check_.outcome == Outcome::Passed;
        NL_TRY(const PostgresDirectory recovered, PostgresDirectory::find(into));
        NL_TRY_VOID(recovered.files.remove(kPostgresStartFile));
        const bool is_archived = continues_archive && !plan_.archives.empty();
        return is_archived ? recovered.add_setting(kKeepWalSetting) : Result<void>();
    }

    std::string reason_not_to_verify(const std::string& into) const {
        if (permit_.helper_task.empty()) {
            return permit_.no_helper_reason.empty() ? "no job declares a database in the volume"
                                                    : permit_.no_helper_reason;
        }
        if (io::is_on_one_file_system(into, ".")) {
            return "";
        }
        const std::int64_t needed =
            survey_volume(into).value_or(VolumeSurvey{}).disk_bytes + kRestoreReserveBytes;
        return free_disk_bytes(".") >= needed ? ""
                                              : fmt::format(
                                                    "that needs {} in the node's data directory",
                                                    binary_size(static_cast<std::uint64_t>(needed))
                                                );
    }

    Result<void> restore_and_check() {
        const bool has_check = !permit_.database.empty() || !order_.plan.check.empty();
        if (has_check && permit_.helper_task.empty() && !permit_.no_helper_reason.empty()) {
            return skip_test(permit_.no_helper_reason);
        }
        if (has_check && permit_.helper_task.empty()) {
            return failure(
                "the check needs the image of a job that mounts the volume with a container or "
                "exec driver, and there is no such job"
            );
        }
        NL_TRY_VOID(io::make_directories(kPrivateScratchPath, S_IRWXU));
        if (const auto filled = fill(kPrivateScratchPath, false); !filled) {
            return is_out_of_resources(filled.error()) ? skip_test(filled.error().message) : filled;
        }
        print_result("a scratch directory");
        if (is_closed_) {
            return failure("the backup has files of PostgreSQL that were copied while in use");
        }
        if (!has_check) {
            host_.line("The test passed. The volume has no check, so it only read all files.");
            return {};
        }
        const auto data = PostgresDirectory::find(kPrivateScratchPath);
        if (!data && permit_.database == model::kPostgres) {
            return failure("the backup has no PostgreSQL data directory");
        }
        NL_TRY(const CheckResult check, check_in_helper("check", data ? data->relative : ""));
        if (check.outcome != Outcome::Passed) {
            return check.outcome == Outcome::NotRun ? skip_test(check.reason)
                                                    : failure("{}", check.reason);
        }
        host_.line(
            "The test passed: {}.",
            permit_.database == model::kPostgres
                ? "PostgreSQL recovered, and pg_amcheck found no damage"
                : "the check succeeded"
        );
        return {};
    }

    /// The source of a copy may be running, and not have archived the requested time yet.
    Result<void> await_source_archive() {
        const Duration left = WallTime{order_.target_time} + kArchiveLag - session_.now();
        if (left <= Duration{} || session_.facts.restore.archived_until.empty()) {
            return {};
        }
        host_.line(
            "Waiting up to {} for the WAL of that time to be archived", to_string(kArchiveLag)
        );
        sleep_for(std::min(left, kArchiveLag));
        return session_.check_permit(kBackupServerTimeout);
    }

    /// Like fill(), but goes back from a backup that was reported as failed, if the user allows it.
    Result<void> fill_skipping_failed(const std::string& into, bool continues_archive) {
        const WallTime newest{plan_.snapshot.backup.time};
        // Each round that continues has removed a backup from the list.
        for (bool is_filled = false;;) {
            const ResticSnapshot tried = plan_.snapshot;
            const bool is_skipped = session_.facts.restore.skips_failed &&
                                    restorability(tried) == Restorability::Failed;
            const ResticSnapshot* earlier =
                is_skipped ? fallback_for(all_, tried, newest) : nullptr;
            if (earlier == nullptr && is_filled) {
                return {};
            }
            is_filled = earlier == nullptr;
            if (is_filled) {
                NL_TRY_VOID(fill(into, continues_archive));
                continue;
            }
            const std::int64_t time = earlier->backup.time;
            host_.line(
                "Warning: skipping backup {} of {}, which was reported as failed, and going back "
                "to that of {}.",
                tried.backup.id,
                host_.time(WallTime{tried.backup.time}),
                host_.time(WallTime{time})
            );
            std::erase_if(all_, [&](const ResticSnapshot& one) {
                return one.backup.series == tried.backup.series && one.backup.time > time;
            });
            is_closed_ = false;
            NL_TRY(const auto files, ConfinedDirectory::open(into));
            NL_TRY(const auto names, files.list());
            for (const std::string& name : names) {
                NL_TRY_VOID(files.remove(name));
            }
            NL_TRY_VOID(choose());
        }
    }

    Result<void> choose() {
        const bool has_base = std::ranges::any_of(all_, [](const ResticSnapshot& one) {
            return !one.backup.archive.empty();
        });
        if (has_base) {
            if (!store_) {
                NL_TRY(store_, session_.open_wal_store());
            }
            auto listed = store_->archives(session_.facts.own_archives);
            // A base backup is complete by itself, so it is the way out if the archives are
            // damaged.
            if (!listed && needs_wal()) {
                return unreadable_archives(listed.error());
            }
            WalListing found = std::move(listed).value_or(WalListing{});
            archives_ = std::move(found.archives);
            skipped_archives_ = std::move(found.skipped);
        }
        if (has_base && order_.action == model::kRestoreBackup && order_.backup_id.empty() &&
            !order_.as_is) {
            NL_TRY(members_, find_members(*store_, all_, archives_, own_files_, permit_.series));
        }
        if (!members_.empty()) {
            NL_TRY(
                plan_, plan_across_members(all_, archives_, members_, WallTime{order_.target_time})
            );
            return check_skipped_archives();
        }
        const RecoveryRequest request{
            order_.backup_id, permit_.series, permit_.continues, WallTime{order_.target_time}
        };
        auto plan =
            plan_recovery(all_, order_.as_is ? std::vector<WalArchive>() : archives_, request);
        if (!plan && order_.backup_id.empty() && !all_.empty()) {
            const std::string& series = history_of(all_, archives_, permit_.series)
                                            ? permit_.series
                                            : all_.back().backup.series;
            const auto earlier = earlier_histories(all_, archives_, series);
            plan.error().message +=
                earlier.empty()
                    ? ""
                    : ". Earlier volumes of this name have backups, which you can select:" +
                          describe_histories(earlier);
        }
        NL_TRY(plan_, std::move(plan));
        return check_skipped_archives();
    }

    bool needs_wal() const {
        return !order_.as_is && (order_.backup_id.empty() || Uuid::parse(order_.backup_id) ||
                                 order_.target_time != 0);
    }

    static std::unexpected<Error> unreadable_archives(const Error& error) {
        return failure(
            "cannot read the WAL archives: {}; -backup restores a base backup alone", error.message
        );
    }

    /// The records of a restored cluster can be older than its database's newest archive. That one
    /// continues the plan's backup, or was begun on a later timeline by a restore.
    Result<void> check_skipped_archives() {
        if (!store_ || !needs_wal()) {
            return {};
        }
        for (const std::string& id : skipped_archives_) {
            const auto timeline = store_->readable_timeline(id);
            if (!timeline && timeline.error().code != ErrorCode::NotFound) {
                return unreadable_archives(timeline.error());
            }
            const bool may_continue_plan =
                !plan_.archives.empty() && timeline.value_or(0) > plan_.archives.front().timeline;
            if (id == plan_.snapshot.backup.archive || may_continue_plan) {
                if (const auto needed = store_->archive(id); !needed) {
                    return unreadable_archives(needed.error());
                }
            }
        }
        return {};
    }

    void print_skipped_archives() const {
        if (skipped_archives_.empty()) {
            return;
        }
        const bool has_commit = !last_commit_.is_zero() && !plan_.stops_at_backup;
        host_.line(
            "{}WAL that is damaged, or was written with another cluster's key: {}archives/{}. It "
            "has reached {}. If the database has run in that cluster since then, import its key "
            "with `operator store key -import`, and restore again before you use the database.",
            api::kSkippedArchivesWarning,
            permit_.wal_directory,
            fmt::join(skipped_archives_, ", "),
            to_rfc3339(has_commit ? last_commit_ : WallTime{plan_.snapshot.backup.time})
        );
    }

    /// If `continues_archive` is set, the database's next archive builds on the restored one.
    Result<void> fill(const std::string& into, bool continues_archive) {
        const model::VolumeBackup& backup = plan_.snapshot.backup;
        NL_TRY_VOID(restic_.restore(backup, into));
        // The root may be the data directory, whose owner the recovery files inherit.
        NL_TRY_VOID(set_volume_root(into, plan_.snapshot.root));
        const bool is_unsafe =
            restorability(plan_.snapshot) != Restorability::Consistent && !order_.as_is;
        const auto data = PostgresDirectory::find(into);
        if (!data) {
            return is_unsafe && permit_.database == model::kRedis ? use_redis_dump(into)
                                                                  : Result<void>();
        }
        NL_TRY_VOID(data->files.remove(kArchiveMarkerFile));
        NL_TRY_VOID(read_settings(*data));
        if (store_ && !plan_.archives.empty()) {
            const auto prepared = prepare_recovery(
                *data, *store_, plan_, WallTime{order_.target_time}, disk_reserve_
            );
            if (!prepared && prepared.error().code == ErrorCode::Corruption &&
                order_.target_time == 0) {
                session_.report.checks.push_back(
                    {plan_.archives.front().id, prepared.error().message, backup.time}
                );
            }
            NL_TRY(last_commit_, prepared);
            const ArchiveMarker marker{
                new_archive_id(), permit_.series, plan_.archives.front().id, backup.id
            };
            return continues_archive ? data->write_marker(marker) : Result<void>();
        }
        ResticSnapshot& labels = plan_.snapshot;
        if (!labels.has_live_postgres) {
            labels.has_before = labels.has_before || session_.facts.restore.has_before;
        }
        labels.has_live_postgres = data->is_in_use();
        labels.has_dump = has_fresh_dump(into, "dump.sql", WallTime{backup.time});
        if (order_.as_is || !has_unusable_database(labels)) {
            was_stopped_ = is_unsafe;
            return {};
        }
        if (restorability(labels) == Restorability::FromDump &&
            permit_.database == model::kPostgres && !permit_.helper_task.empty() &&
            !data->relative.empty()) {
            return load_postgres_dump(into, data->relative);
        }
        is_closed_ = true;
        return keep_database_closed(*data);
    }

    Result<void> read_settings(const PostgresDirectory& restored) {
        const ConfinedDirectory& files = restored.files;
        start_file_ = files.read(files.has(kSavedStartFile) ? kSavedStartFile : kPostgresStartFile)
                          .value_or("");
        std::string latest = plan_.archives.empty() ? "" : plan_.archives.front().settings;
        if (!own_files_.empty()) {
            const auto old = PostgresDirectory::find(own_files_);
            latest = old ? old->files.read(kPostgresSettingsFile).value_or(latest) : latest;
        }
        if (!latest.empty()) {
            reverted_settings_ =
                changed_settings(latest, files.read(kPostgresSettingsFile).value_or(""));
        }
        return files.remove(kSavedStartFile);
    }

    /// Redis ignores dump.rdb if it has an append-only file, so the dump becomes that file's base.
    Result<void> use_redis_dump(const std::string& directory) {
        constexpr const char* kAppendDirectory = "appendonlydir";
        constexpr const char* kBase = "appendonly.aof.1.base.rdb";
        NL_TRY(const ConfinedDirectory files, ConfinedDirectory::open(directory));
        if (!has_fresh_dump(directory, "dump.rdb", WallTime{plan_.snapshot.backup.time}) ||
            !files.has(kAppendDirectory)) {
            return {};
        }
        NL_TRY(const ConfinedDirectory append, files.subdirectory(kAppendDirectory));
        NL_TRY(const auto names, append.list());
        for (const std::string& name : names) {
            NL_TRY_VOID(append.remove(name));
        }
        NL_TRY_VOID(rename_scratch(files.path() + "/dump.rdb", append.path() + "/" + kBase));
        loaded_dump_ = "dump.rdb";
        return append.write(
            "appendonly.aof.manifest", fmt::format("file {} seq 1 type b\n", kBase)
        );
    }

    Result<void> load_postgres_dump(const std::string& directory, const std::string& data) {
        const bool is_elsewhere = directory != kPrivateScratchPath;
        if (is_elsewhere) {
            NL_TRY_VOID(move_tree(directory, kPrivateScratchPath));
        }
        NL_TRY(const CheckResult load, check_in_helper("load", data));
        Result<void> done =
            load.outcome == Outcome::Passed ? Result<void>() : failure("{}", load.reason);
        if (done && is_elsewhere) {
            done = move_tree(kPrivateScratchPath, directory);
        }
        if (!done) {
            remove_private_scratch();
            return failure(
                "{}; -as-is restores the files instead, which may be corrupt", done.error().message
            );
        }
        loaded_dump_ = "dump.sql";
        return {};
    }

    /// The helper sees the files only while its command runs, so it cannot redirect what this task
    /// writes as root.
    Result<CheckResult> check_in_helper(const char* which, const std::string& data) {
        if (const auto configured = configure_helper(permit_, start_file_); !configured) {
            return CheckResult{Outcome::NotRun, configured.error().message};
        }
        const std::string shared = fmt::format("{}/{}", kSharedDirectory, model::kScratchDirectory);
        NL_TRY_VOID(rename_scratch(kPrivateScratchPath, shared));
        CheckResult done = run_check(session_, which, shared, data, disk_reserve_);
        NL_TRY_VOID(rename_scratch(shared, kPrivateScratchPath));
        if (struct stat info{};
            ::lstat(kPrivateScratchPath, &info) != 0 || !S_ISDIR(info.st_mode)) {
            return failure("the command has replaced its directory");
        }
        if (is_backup_stopped()) {
            remove_private_scratch();
            NL_TRY_VOID(session_.check_can_continue());
        }
        return done;
    }

    void print_result(const std::string& where) const {
        const model::VolumeBackup& backup = plan_.snapshot.backup;
        const std::string time = host_.time(WallTime{backup.time});
        if (plan_.archives.empty() || plan_.stops_at_backup) {
            host_.line(
                "Restored backup {} of {} into {}. Data written after that time is not included.",
                backup.id,
                time,
                where
            );
        } else {
            host_.line(
                "Restored backup {} of {} and its WAL into {}. PostgreSQL {}, "
                "up to {}. Later transactions are not included.",
                backup.id,
                time,
                where,
                is_verified_ ? "has recovered" : "recovers when it starts",
                last_commit_.is_zero() ? "the end of that backup"
                                       : "the transaction of " + to_rfc3339(last_commit_)
            );
        }
        if (const model::VolumeBackup& newest = all_.back().backup;
            newest.series != backup.series && members_.empty()) {
            host_.line(
                "The store has a newer backup of another volume with this name: {} of {}, from "
                "node \"{}\".",
                newest.id,
                host_.time(WallTime{newest.time}),
                newest.node
            );
        }
        if (plan_.archives.empty() && !backup.archive.empty() && !order_.as_is &&
            order_.backup_id.empty()) {
            host_.line("Warning: the WAL archive of this backup is not in the store.");
        }
        if (plan_.ends_at_gap) {
            host_.line(
                "Warning: the database ran after that, but its later WAL follows a gap in the "
                "archive and has no base backup."
            );
        }
        print_consistency(backup);
        if (is_verified_) {
            host_.line(
                "{} logged in to the restored database and ran a query.",
                permit_.password.empty() ? "The superuser" : "The application's user"
            );
        } else if (check_.outcome != Outcome::Passed) {
            host_.line(
                "The restored database was not checked with a login and a query: {}.", check_.reason
            );
        }
    }

    void print_consistency(const model::VolumeBackup& backup) const {
        if (!loaded_dump_.empty()) {
            host_.line(
                "The backup's files were copied while in use, so the database was restored from "
                "its {}.",
                loaded_dump_
            );
            return;
        }
        if (backup.consistency == model::kConsistentBackup || was_stopped_) {
            return;
        }
        host_.line("Warning: {}", inconsistency_warning(backup));
    }

    std::string inconsistency_warning(const model::VolumeBackup& backup) const {
        return fmt::format(
            "backup {} {}, so a database in it may be corrupt even if it starts. {}",
            backup.id,
            backup.consistency.empty()
                ? "was not checked for files that changed while they were read"
                : "is inconsistent: files changed while they were read",
            !is_closed_ ? "Check the database before it is used, load its dump if it has one, or "
                          "restore a consistent backup with -backup."
            : plan_.snapshot.has_dump
                ? "PostgreSQL will not start on these files. If `deploy` created the "
                  "database, run its job and restore again, which loads dump.sql. "
                  "Otherwise, restore with -as-is and load the dump."
                : "PostgreSQL will not start on these files, and the backup has no current "
                  "dump.sql. Restore a consistent backup with -backup, or accept the risk "
                  "with -as-is."
        );
    }

    BackupSession& session_;
    const TaskHost& host_;
    const model::BackupPermit& permit_;
    const model::BackupOrder& order_;
    Restic& restic_;
    /// The store's backups, without those that were skipped.
    std::vector<ResticSnapshot> all_;
    /// Empty in a test.
    std::optional<ReplacedFiles> old_files_;
    std::optional<WalStore> store_;
    std::vector<WalArchive> archives_;
    /// As in WalListing.
    std::vector<std::string> skipped_archives_;
    /// The volume's directory, if it is restored from the backups of its own name.
    std::string own_files_;
    /// The series of a replicated database; empty for any other.
    std::set<std::string> members_;
    RecoveryPlan plan_;
    WallTime last_commit_;
    /// The name of the dump that has replaced the database's files, if any.
    std::string loaded_dump_;
    /// The backup is not labeled consistent, but PostgreSQL was not writing to it unprepared.
    bool was_stopped_{false};
    bool is_closed_{false};
    bool is_verified_{false};
    /// The check of a restored PostgreSQL. It counts as passed if there is nothing to check.
    CheckResult check_;
    /// False if -force would also stop a database on another node.
    bool may_advise_force_{false};
    std::int64_t disk_reserve_{kRestoreReserveBytes};
    /// The backup's postmaster.opts, if it has one.
    std::string start_file_;
    std::vector<std::string> reverted_settings_;
};

}  // namespace

Result<void> restore_backup(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
) {
    return RestoreTask(session, restic, all).restore();
}

Result<void> test_restore(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
) {
    return RestoreTask(session, restic, all).test();
}

}  // namespace nl::backup
