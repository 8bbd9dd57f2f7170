// The task of a backup job (model/volume_backup.h).
#include "backup/backup_session.h"
#include "backup/base_backup.h"
#include "backup/consistent_copy.h"
#include "backup/permitted_store.h"
#include "backup/postgres_directory.h"
#include "backup/repository_scrub.h"
#include "backup/restorability.h"
#include "backup/restore_check.h"
#include "model/backup_directories.h"
#include "model/stored_phrases.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace nl::backup {
namespace {

/// A volume that is larger than this and has been idle for this long is read in place, which takes
/// no space and skips unchanged files.
constexpr std::int64_t kAlwaysCopiedBytesMax = 256 << 20;
constexpr Duration kIdleVolumeAge = minutes(10);
/// The database keeps this much space, and a quarter of its size, while its base backup exists.

class BackupTaskRun {
public:
    explicit BackupTaskRun(BackupSession& session)
        : session_(session),
          host_(session.host),
          permit_(session.permit),
          report_(session.report),
          packs_(session.report_facts.packs),
          findings_(session.report_facts.findings) {}

    /// Performs the requested operation and reports the result to the servers.
    Result<void> run() {
        Result<void> done = work();
        report_.error = done ? report_.error : done.error().message;
        const auto told = session_.send_report(kBackupServerTimeout);
        if (done && !told) {
            return failure_of(
                told.error(),
                "the operation succeeded, but its result could not be reported to a server"
            );
        }
        return done;
    }

private:
    WallTime now() const { return session_.now(); }

    Result<void> work() {
        NL_TRY_VOID(session_.await_turn());
        report_.series = permit_.series;
        const std::string& action = permit_.order.action;
        if (action == model::kArchiveWal) {
            // The archiver keeps its priority, because it must keep up with the database.
            return archive_wal(session_);
        }
        yield_to_other_tasks();
        Restic restic = session_.make_restic();
        if (action == model::kBackUp) {
            packs_ = session_.facts.packs;
            Result<void> done = back_up(restic);
            if (!report_.backup_id.empty() && is_index_sound_) {
                // Lost files may have returned meanwhile, so the next backup must look again.
                packs_ = {.digest = has_found_loss_ ? packs_.digest : digest_of_packs()};
            }
            return done;
        }
        const Result<void> is_own_store = session_.check_store(agent::StoreUse::Read);
        if (action == model::kScrubBackups) {
            // The servers make a condition of this error, which ends by itself unlike a failed job.
            const Result<void> done = is_own_store ? scrub(restic) : is_own_store;
            report_.error = done ? "" : done.error().message;
            return {};
        }
        auto opened = restic.open(false);
        if (!opened && opened.error().code == ErrorCode::NotFound) {
            NL_TRY_VOID(is_own_store);
            session_.report_facts.has_no_backup = true;
        }
        if (action == model::kListBackups && !opened &&
            opened.error().code == ErrorCode::NotFound) {
            host_.line("The store has no backups of \"{}\"", permit_.order.name);
            return {};
        }
        NL_TRY(const auto all, std::move(opened));
        // The recorded backups identify the store, so those of another must not replace them.
        if (is_own_store) {
            session_.note_list(all);
        }
        if (action == model::kRestoreBackup) {
            return restore_backup(session_, restic, all);
        }
        if (action == model::kTestRestore) {
            return test_restore(session_, restic, all);
        }
        if (action == model::kListFiles) {
            return list_files(session_, restic, all);
        }
        if (action == model::kRestorePath) {
            return restore_path(session_, restic, all);
        }
        if (action == model::kExportPath) {
            return export_path(session_, restic, all);
        }
        if (action == model::kListBackups) {
            print_list(all);
            if (const auto printed = print_archives(all); !printed) {
                host_.line("Warning: cannot list the WAL archives: {}.", printed.error().message);
            }
            return {};
        }
        if (all.empty()) {
            // The servers need to know if the missing backups leave an archive without a base.
            static_cast<void>(verify_archives(all));
            return failure("no backup of this volume was found in the store");
        }
        NL_TRY_VOID(restic.verify());
        NL_TRY_VOID(verify_archives(all));
        host_.line(
            "Verified the backups of \"{}\": {} read in full, without errors",
            permit_.order.name,
            all.size()
        );
        return {};
    }

    Result<void> read_files(std::int64_t limit) {
        NL_TRY(const auto store, session_.open_repository_store());
        NL_TRY(
            findings_,
            scrub_files(*store, repository_directory(permit_), session_.facts.findings, limit)
        );
        return {};
    }

    Result<void> scrub(Restic& restic) {
        findings_ = session_.facts.findings;
        NL_TRY_VOID(read_files(permit_.order.read_limit));
        host_.line("Verified {}", binary_size(static_cast<std::uint64_t>(findings_.bytes_read)));
        if (!findings_.damage.empty()) {
            return {};
        }
        NL_TRY_VOID(restic.open(false));
        NL_TRY(const Restic::IndexCheck check, restic.check_index());
        findings_.damage = describe_index_damage(check, findings_);
        findings_.has_broken_backups = findings_.has_broken_backups && check.has_errors;
        packs_.may_have_loss = !findings_.damage.empty();
        return {};
    }

    Result<std::vector<WalArchive>> readable_archives(WalStore& store) const {
        NL_TRY(WalListing listed, store.archives(session_.facts.own_archives));
        if (!listed.skipped.empty()) {
            host_.line(
                "Warning: skipping WAL that is damaged, or was written with another cluster's key: "
                "{}archives/{}.",
                permit_.wal_directory,
                fmt::join(listed.skipped, ", ")
            );
        }
        return std::move(listed.archives);
    }

    /// Reads the WAL that a restore of each volume's latest point needs.
    Result<void> verify_archives(const std::vector<ResticSnapshot>& all) {
        if (permit_.wal_directory.empty()) {
            return {};
        }
        NL_TRY(WalStore store, session_.open_wal_store());
        NL_TRY(auto archives, readable_archives(store));
        std::ranges::sort(archives, std::greater(), &WalArchive::start_time);
        RestoreChecker checker(store, all, archives);
        std::set<std::string> checked;
        std::string problem;
        for (const WalArchive& one : archives) {
            const bool is_current = one.series == permit_.series && permit_.archives;
            if (!checked.insert(one.series).second ||
                (!is_current && !plan_for_archive(all, archives, one.id, {}))) {
                continue;
            }
            NL_TRY(const model::RestoreCheck check, checker.check(one.id, true));
            report_.checks.push_back(check);
            if (!check.problem.empty() &&
                (permit_.series.empty() || one.series == permit_.series)) {
                problem = check.problem;
            } else if (!check.problem.empty()) {
                host_.line("Warning: for the volume {}, {}.", one.series, check.problem);
            }
        }
        return problem.empty() ? Result<void>() : failure("{}", problem);
    }

    void print_list(const std::vector<ResticSnapshot>& all) const {
        std::vector<Row> rows{{"ID", "Time", "Node", "Consistency"}};
        for (const ResticSnapshot& one : all) {
            rows.push_back(
                {one.backup.id,
                 host_.time(WallTime{one.backup.time}),
                 one.backup.node,
                 one.backup.consistency.empty() ? "unknown" : one.backup.consistency}
            );
        }
        host_.line("{}", host_.table(rows));
        if (std::ranges::any_of(all, [](const ResticSnapshot& one) {
                return one.backup.consistency != model::kConsistentBackup;
            })) {
            host_.line(
                "\nA database in a backup that is not consistent may be corrupt; see "
                "\"Consistency\" in docs/guides/backups.md."
            );
        }
    }

    Result<void> print_archives(const std::vector<ResticSnapshot>& all) const {
        if (std::ranges::all_of(all, [](const auto& one) { return one.backup.archive.empty(); })) {
            return {};
        }
        NL_TRY(WalStore store, session_.open_wal_store());
        NL_TRY(auto archives, readable_archives(store));
        std::ranges::sort(archives, {}, &WalArchive::start_time);
        std::vector<Row> rows{{"Restorable From", "Last Change", "Timeline", "Volume ID"}};
        RestoreChecker checker(store, all, archives);
        for (const WalArchive& one : archives) {
            NL_TRY(const auto from, checker.unbroken_since(one));
            NL_TRY(const model::RestoreCheck check, checker.check(one.id, false));
            if (!from && check.restorable_time != 0) {
                host_.line("\nWarning: for the volume {}, {}.", one.series, check.problem);
            }
            if (from) {
                rows.push_back(
                    {host_.time(*from + seconds(1)),
                     host_.time(WallTime{one.end_time}),
                     fmt::format("{}", one.timeline),
                     one.series}
                );
            }
        }
        host_.line("\nWAL archives, for `volume restore -time`:\n{}", host_.table(rows));
        return {};
    }

    /// Runs the `after` hook. It thaws what `before` froze, so it is retried until a server runs
    /// it.
    Result<void> run_after() {
        if (permit_.command_alloc.empty() || permit_.order.plan.after.empty()) {
            return {};
        }
        for (const WallTime until = now() + kBackupServerTimeout;;) {
            Result<void> done = session_.run_command("after", permit_.command_task, false);
            if (done || done.error().code != ErrorCode::Unavailable || now() >= until) {
                return done;
            }
            sleep_for(kBackupRetryInterval);
        }
    }

    Result<Restic::BackupResult> snapshot(Restic& restic, const std::vector<ResticSnapshot>& all) {
        if (!permit_.command_alloc.empty() && !permit_.order.plan.before.empty()) {
            NL_TRY_VOID(session_.run_command("before", permit_.command_task, true));
        }
        NL_TRY(const VolumeDirectory directory, session_.volume());
        for (const ResticSnapshot& one : all) {
            parent_ = one.backup.series == permit_.series ? one.backup.id : parent_;
        }
        if (directory.empty) {
            return back_up_nothing();
        }
        if (const auto data = PostgresDirectory::find(directory.path)) {
            database_ = data->identity();
        }
        if (permit_.database == model::kPostgres && !permit_.command_alloc.empty()) {
            NL_TRY(const PostgresDirectory data, PostgresDirectory::find(directory.path));
            // A server in recovery cannot start a history, so its files are copied at one instant.
            if (!data.is_recovering()) {
                return back_up_database(restic, directory, data);
            }
        }
        session_.watches = permit_.order.type == "csi" && !permit_.paths.empty();
        auto made = upload_consistently(restic, directory);
        session_.watches = false;
        return made;
    }

    /// A volume that has lost its files, such as an unmounted disk, must not pass for backed up.
    Result<Restic::BackupResult> back_up_nothing() {
        if (!parent_.empty() || !permit_.continues.empty()) {
            return failure(
                "the volume is empty, although it had files at its last backup, which is retained"
            );
        }
        report_.was_empty = true;
        return Restic::BackupResult{};
    }

    ResticSnapshot labels_of(const std::string& root, std::string_view consistency) const {
        const model::VolumeBackup backup{
            .node = permit_.node, .series = permit_.series, .consistency = std::string(consistency)
        };
        return {
            .backup = backup,
            .root = root,
            .continues = permit_.continues,
            .is_extra = permit_.order.plan.keep == 0,
            .database = database_
        };
    }

    Result<ConsistentCopy> copy_volume(const std::string& path, std::int64_t disk_bytes) {
        auto copy = make_consistent_copy(
            {.volume = path,
             .disk_bytes = disk_bytes,
             .parent = host_.state + "/backups/copies",
             .writers = permit_.writers,
             .max_pause = permit_.order.plan.max_pause.value_or(model::kBackupPauseDefault),
             .check_can_continue = [this] { return session_.check_can_continue(); }}
        );
        if (copy && copy->pause > Duration{}) {
            host_.line(
                "Paused the volume's writers for {} ms", copy->pause.ns / milliseconds(1).ns
            );
        }
        return copy;
    }

    /// Uploads the volume itself, and sets `is_unchanged_` if nothing changed meanwhile.
    Result<Restic::BackupResult> upload_in_place(Restic& restic, const VolumeDirectory& directory) {
        const auto before = survey_volume(directory.path);
        const bool is_watched = before && expose_later_writes(directory.path, *before);
        ResticSnapshot labels = labels_of(directory.root, model::kInconsistentBackup);
        const auto data = PostgresDirectory::find(directory.path);
        labels.has_live_postgres = data && data->is_in_use();
        labels.has_dump = has_fresh_dump(directory.path, "dump.sql", now());
        labels.has_before = !permit_.order.plan.before.empty();
        session_.report_facts.has_dump = labels.has_dump || labels.has_before;
        NL_TRY(auto made, restic.back_up(directory.path, labels, parent_for_restic()));
        const auto after = survey_volume(directory.path);
        is_unchanged_ = is_watched && after && after->digest == before->digest;
        restorability_ = is_unchanged_ ? Restorability::Consistent : restorability(labels);
        return made;
    }

    /// An inconsistent backup is better than none, so it is stored although it fails.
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
            restorability_ = Restorability::Consistent;
            return restic.back_up(
                copy->files->path(),
                labels_of(directory.root, model::kConsistentBackup),
                parent_for_restic()
            );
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

    Result<Restic::BackupResult> back_up_database(
        Restic& restic, const VolumeDirectory& directory, const PostgresDirectory& data
    ) {
        // An interrupted backup may have left its work directory.
        static_cast<void>(data.files.remove(model::kBaseBackupDirectory));
        return stream_base_backup(
            session_,
            restic,
            directory.path,
            data,
            labels_of(directory.root, model::kConsistentBackup)
        );
    }

    /// Removes expired backups, and the WAL that only they needed.
    Result<void> remove_expired(Restic& restic, const std::string& newest) {
        NL_TRY(auto all, restic.snapshots(false));
        session_.note_list(all);
        auto expired = expired_snapshots(
            all,
            permit_.series,
            permit_.order.plan.keep,
            permit_.order.is_manual,
            session_.facts.file_by_file
        );
        // This node's clock may lag that of the node that took the previous backup.
        std::erase(expired, newest);
        const auto base = std::ranges::find_if(all.rbegin(), all.rend(), [&](const auto& one) {
            return one.backup.series == permit_.series && !one.backup.archive.empty();
        });
        const bool has_wal = base != all.rend();
        if (has_wal && permit_.archives) {
            // Copies of a stopped database must not displace the backup that its archive needs.
            std::erase(expired, base->backup.id);
        }
        for (const std::string& id : last_good_backups(all, permit_.series)) {
            std::erase(expired, id);
        }
        if (expired.empty()) {
            return {};
        }
        NL_TRY_VOID(restic.forget(expired));
        std::erase_if(all, [&](const ResticSnapshot& one) {
            return std::ranges::count(expired, one.backup.id) > 0;
        });
        session_.note_list(all);
        host_.line("Removed older backups: {}", fmt::join(expired, ", "));
        if (!has_wal) {
            return {};
        }
        NL_TRY(WalStore store, session_.open_wal_store());
        NL_TRY(const auto archives, readable_archives(store));
        for (const ExpiredWal& one : expired_wal(all, archives, permit_.series)) {
            NL_TRY_VOID(
                one.keep_from ? store.remove_before(one.archive, *one.keep_from)
                              : store.remove(one.archive)
            );
        }
        return {};
    }

    /// Returns "" if the store cannot be listed.
    std::string digest_of_packs() const {
        auto store = WalStore::open(permit_, is_backup_stopped, io::kS3RetryFor);
        return store ? store->digest_of_packs().value_or("") : "";
    }

    /// Listing the store reads none of its data, and usually shows that nothing has changed since
    /// the last backup. A repair deletes files, so only lost data starts one. If it fails, the
    /// backup is still made, because it may not need that data.
    Result<void> repair_index(Restic& restic) {
        if (!packs_.may_have_loss && !packs_.digest.empty() && packs_.digest == digest_of_packs()) {
            return {};
        }
        const auto check = restic.check_index();
        const auto has_loss =
            check && check->needs_repair() ? restic.repair_index() : Result<bool>(false);
        is_index_sound_ = check && has_loss;
        findings_.has_broken_backups = check && check->has_errors;
        if (!check) {
            host_.line(
                "Warning: cannot check whether the store has lost data: {}.", check.error().message
            );
        } else if (!has_loss) {
            packs_.may_have_loss = true;
            findings_.damage = fmt::format(
                "the store has lost data, and the index in its directory {} could not be repaired: "
                "{}",
                repository_directory(permit_),
                has_loss.error().message
            );
        } else if (*has_loss) {
            packs_.may_have_loss = has_found_loss_ = true;
            host_.line(
                "Warning: the store has lost data of this volume's earlier backups, so some of "
                "them "
                "cannot be restored. This backup does not depend on that data."
            );
        }
        return session_.check_can_continue();
    }

    /// restic fails if the directories of the backup that it compares the files with are gone.
    std::string parent_for_restic() const { return packs_.may_have_loss ? "" : parent_; }

    Result<void> back_up(Restic& restic) {
        // Run the checks that can fail early before anything is frozen.
        NL_TRY_VOID(session_.volume());
        NL_TRY_VOID(session_.check_store(agent::StoreUse::BackUp));
        NL_TRY_VOID(session_.check_bucket_is_writable());
        if (!session_.facts.findings.damaged_files.empty()) {
            NL_TRY_VOID(read_files(0));
        }
        NL_TRY(const auto all, restic.open(true));
        if (!all.empty() || !packs_.digest.empty()) {
            NL_TRY_VOID(repair_index(restic));
        }
        auto made = snapshot(restic, all);
        const Result<void> thawed = run_after();
        if (!made) {
            made.error().message += thawed ? "" : "; " + thawed.error().message;
            return std::unexpected(made.error());
        }
        if (report_.was_empty) {
            host_.line(
                "The volume \"{}\" is empty, so there is nothing to back up", permit_.order.name
            );
            return thawed;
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
        host_.line(
            "Backed up \"{}\" as {}: {}; added to the store: {}",
            permit_.order.name,
            made->id,
            binary_size(static_cast<std::uint64_t>(made->size_bytes)),
            binary_size(static_cast<std::uint64_t>(made->added_bytes))
        );
        const bool is_accepted = session_.report_facts.has_dump || session_.facts.file_by_file;
        if (!report_.warning.empty() && (is_accepted || restorability_ == Restorability::Failed)) {
            host_.line("Warning: the backup is inconsistent: {}.", report_.warning);
        }
        if (restorability_ == Restorability::ByHand) {
            host_.line(
                "Warning: it has a running PostgreSQL and no current dump.sql, so only `volume "
                "restore -as-is` accepts it."
            );
        }
        NL_TRY_VOID(thawed);
        if (!findings_.damage.empty()) {
            // It must not displace an older backup, which may not need the data in question.
            return failure(
                "backup {} may not be restorable, because {}", made->id, findings_.damage
            );
        }
        if (!superseded_.empty()) {
            NL_TRY_VOID_OR(
                unless_prevented(restic.forget({superseded_})),
                "the backup succeeded, but its first attempt could not be removed"
            );
        }
        NL_TRY_VOID_OR(
            unless_prevented(remove_expired(restic, made->id)),
            "the backup succeeded, but older backups could not be removed"
        );
        if (restorability_ == Restorability::Failed) {
            return failure(
                "{}, because PostgreSQL changed its files while they were read: {}",
                model::kUnrestorableBackupPrefix,
                permit_.order.type == "host"
                    ? "schedule base backups with `volume backup -database postgres -schedule`"
                    : "write dump.sql to the volume with -before"
            );
        }
        if (!report_.warning.empty() && !is_accepted) {
            return failure(
                "{}{}. If the volume holds only logs or uploads, accept such backups with `volume "
                "backup -file-by-file {}`",
                model::kInconsistentBackupError,
                report_.warning,
                permit_.order.name
            );
        }
        return {};
    }

    Result<void> unless_prevented(const Result<void>& removed) const {
        if (!removed && removed.error().code == ErrorCode::PermissionDenied &&
            permit_.store_path.empty()) {
            host_.line("The store's key may not delete, so older backups do not expire.");
            return {};
        }
        if (removed || removed.error().code != ErrorCode::Conflict) {
            return removed;
        }
        host_.line(
            "Another process has locked the repository, so a later backup removes the older ones."
        );
        return {};
    }

    BackupSession& session_;
    const TaskHost& host_;
    const model::BackupPermit& permit_;
    model::BackupReport& report_;
    api::PackFacts& packs_;
    api::RepositoryFindings& findings_;
    /// False if the index may list data that is gone, because it could not be repaired.
    bool is_index_sound_{true};
    bool has_found_loss_{false};
    /// The volume's previous backup.
    std::string parent_;
    /// As in ResticSnapshot.
    std::string database_;
    /// The backup was read in place, and no file changed meanwhile.
    bool is_unchanged_{false};
    Restorability restorability_{Restorability::Consistent};
    /// An inconsistent backup that this task has replaced with a consistent one.
    std::string superseded_;
};

}  // namespace

Result<void> run_task(const TaskHost& host) {
    catch_backup_stop();
    BackupSession session(host);
    return BackupTaskRun(session).run();
}

}  // namespace nl::backup
