// The tasks that restore a backup into a volume, or into a scratch directory to test it. Both fill
// a directory in the same way, so a test proves what a restore would do.
#include "backup/backup_session.h"
#include "backup/postgres_recovery.h"
#include "backup/wal_archiver.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"
#include "model/backup_directories.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace nl::backup {
namespace {

/// A dump that is older than its backup by more than this was not written for that backup.
constexpr Duration kDumpAgeMax = hours(1);
/// Only this task can reach its working directory.
constexpr const char* kPrivateScratchPath = "local/restored";

Result<void> rename_scratch(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0) {
        return failure("cannot move {} to {}: {}", from, to, std::strerror(errno));
    }
    return {};
}

/// The volume and the allocation's directory may be on different file systems.
Result<void> move_restored_tree(const std::string& from, const std::string& to) {
    const auto child = io::spawn_process(io::find_program("mv"), {"mv", "--", from, to});
    if (!child || io::wait_for_child(*child) != 0) {
        return failure("cannot move {} to {}; the job's log has the reason", from, to);
    }
    return {};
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
        if (!directory.empty && order_.replace && is_same_name) {
            archive_last_wal(directory.path);
        }
        NL_TRY_VOID(choose());
        if (!directory.empty && !order_.replace) {
            return failure(
                "volume \"{}\" is not empty; use -replace to overwrite its contents with the "
                "backup",
                order_.name
            );
        }
        session_.watches = true;
        const auto fill_volume = [&](const std::string& into) -> Result<void> {
            NL_TRY_VOID(fill(into, is_same_name));
            return session_.check_permit(kBackupServerTimeout);
        };
        NL_TRY_VOID(replace_volume_content(directory, plan_.snapshot.root, fill_volume));
        session_.report.restored = plan_.snapshot.backup;
        print_result(fmt::format("\"{}\"", order_.name));
        return {};
    }

    Result<void> test() {
        NL_TRY_VOID(choose());
        // The node's tasks share this disk, and replaying WAL needs space too.
        if (const std::int64_t free = free_disk_bytes("."); free < 2 * permit_.size_bytes) {
            return failure(
                "the test needs twice the backup's size of {} in the node's data directory, but "
                "only {} is free",
                binary_size(static_cast<std::uint64_t>(permit_.size_bytes)),
                binary_size(static_cast<std::uint64_t>(free))
            );
        }
        const Result<void> done = restore_and_check();
        std::error_code error;
        std::filesystem::remove_all(kPrivateScratchPath, error);
        return done;
    }

private:
    Result<void> restore_and_check() {
        const bool has_check = !permit_.database.empty() || !order_.plan.check.empty();
        if (has_check && permit_.helper_task.empty()) {
            return failure(
                "the check needs the image of a job that mounts the volume with a container or "
                "exec driver, and there is no such job"
            );
        }
        NL_TRY_VOID(io::make_directories(kPrivateScratchPath, S_IRWXU));
        NL_TRY_VOID(fill(kPrivateScratchPath, false));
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
        NL_TRY_VOID(run_in_helper("check", data ? data->relative : ""));
        host_.line(
            "The test passed: {}.",
            permit_.database == model::kPostgres
                ? "PostgreSQL recovered, and pg_amcheck found no damage"
                : "the check succeeded"
        );
        return {};
    }

    /// The archiver has usually done this, but the WAL is about to be deleted.
    void archive_last_wal(const std::string& volume) {
        const auto data = PostgresDirectory::find(volume);
        if (!data || data->marker(permit_.series).id.empty()) {
            return;
        }
        WalArchiver archiver(volume, permit_.series, false);
        const auto upload = [&]() -> Result<void> {
            NL_TRY(WalStore store, session_.open_wal_store());
            for (bool is_behind = true; is_behind;) {
                NL_TRY(const auto progress, archiver.catch_up(store, session_.now()));
                is_behind = progress.is_behind;
            }
            return {};
        };
        if (const auto done = upload(); !done) {
            host_.line(
                "Warning: the volume's last WAL could not be archived: {}.", done.error().message
            );
        }
    }

    Result<void> choose() {
        std::vector<WalArchive> archives;
        const bool has_base = std::ranges::any_of(all_, [](const ResticSnapshot& one) {
            return !one.backup.archive.empty();
        });
        if (has_base && !order_.as_is) {
            NL_TRY(store_, session_.open_wal_store());
            auto listed = store_->archives();
            // A base backup is complete by itself, so it is the way out if the archives are
            // damaged.
            if (!listed && (order_.backup_id.empty() || Uuid::parse(order_.backup_id) ||
                            order_.target_time != 0)) {
                return failure(
                    "cannot read the WAL archives: {}; -backup restores a base backup alone",
                    listed.error().message
                );
            }
            archives = std::move(listed).value_or(std::vector<WalArchive>());
        }
        NL_TRY(
            plan_,
            plan_recovery(
                all_,
                archives,
                {order_.backup_id, permit_.series, permit_.continues, WallTime{order_.target_time}}
            )
        );
        return {};
    }

    /// If `continues_archive` is set, the database's next archive builds on the restored one.
    Result<void> fill(const std::string& into, bool continues_archive) {
        const model::VolumeBackup& backup = plan_.snapshot.backup;
        NL_TRY_VOID(restic_.restore(backup.id, into));
        const bool is_unsafe = backup.consistency != model::kConsistentBackup && !order_.as_is;
        const auto data = PostgresDirectory::find(into);
        if (!data) {
            return is_unsafe && permit_.database == model::kRedis ? use_redis_dump(into)
                                                                  : Result<void>();
        }
        NL_TRY_VOID(data->files.remove(kArchiveMarkerFile));
        if (store_ && !plan_.archives.empty()) {
            NL_TRY(
                last_commit_, prepare_recovery(*data, *store_, plan_, WallTime{order_.target_time})
            );
            const ArchiveMarker marker{
                new_archive_id(), permit_.series, plan_.archives.front().id, backup.id
            };
            return continues_archive ? data->write_marker(marker) : Result<void>();
        }
        // A database that was shut down has removed this file, and one in backup mode has a label.
        if (!is_unsafe || !data->files.has("postmaster.pid") || data->files.has("backup_label")) {
            was_stopped_ = is_unsafe;
            return {};
        }
        has_dump_ = has_fresh_dump(into, "dump.sql");
        if (has_dump_ && permit_.database == model::kPostgres && !permit_.helper_task.empty() &&
            !data->relative.empty()) {
            return load_postgres_dump(into, data->relative);
        }
        is_closed_ = true;
        return keep_database_closed(*data);
    }

    bool has_fresh_dump(const std::string& directory, const char* name) const {
        const auto files = ConfinedDirectory::open(directory);
        const auto time = files ? files->modify_time(name) : std::nullopt;
        return time && *time + kDumpAgeMax >= WallTime{plan_.snapshot.backup.time};
    }

    /// Redis ignores dump.rdb if it has an append-only file, so the dump becomes that file's base.
    Result<void> use_redis_dump(const std::string& directory) {
        constexpr const char* kAppendDirectory = "appendonlydir";
        constexpr const char* kBase = "appendonly.aof.1.base.rdb";
        NL_TRY(const ConfinedDirectory files, ConfinedDirectory::open(directory));
        if (!has_fresh_dump(directory, "dump.rdb") || !files.has(kAppendDirectory)) {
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
            NL_TRY_VOID(move_restored_tree(directory, kPrivateScratchPath));
        }
        Result<void> done = run_in_helper("load", data);
        if (done && is_elsewhere) {
            done = move_restored_tree(kPrivateScratchPath, directory);
        }
        if (!done) {
            std::error_code error;
            std::filesystem::remove_all(kPrivateScratchPath, error);
            return failure(
                "{}; -as-is restores the files instead, which may be corrupt", done.error().message
            );
        }
        loaded_dump_ = "dump.sql";
        return {};
    }

    /// The helper sees the files only while its command runs, so it cannot redirect what this task
    /// writes as root.
    Result<void> run_in_helper(const char* which, const std::string& data) {
        const std::string shared = fmt::format("../alloc/{}", model::kScratchDirectory);
        NL_TRY_VOID(set_volume_root(kPrivateScratchPath, plan_.snapshot.root));
        NL_TRY_VOID(rename_scratch(kPrivateScratchPath, shared));
        const auto done = session_.run_command(which, permit_.helper_task, true, {{"data", data}});
        NL_TRY_VOID(rename_scratch(shared, kPrivateScratchPath));
        if (struct stat info{};
            ::lstat(kPrivateScratchPath, &info) != 0 || !S_ISDIR(info.st_mode)) {
            return failure("the command has replaced its directory");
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
                "Restored backup {} of {} and its WAL into {}. PostgreSQL recovers when it starts, "
                "up to {}. Later transactions are not included.",
                backup.id,
                time,
                where,
                last_commit_.is_zero() ? "the end of that backup"
                                       : "the transaction of " + to_rfc3339(last_commit_)
            );
        }
        if (const model::VolumeBackup& newest = all_.back().backup;
            newest.series != backup.series) {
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
        host_.line(
            "Warning: backup {} {}, so a database in it may be corrupt even if it starts. {}",
            backup.id,
            backup.consistency.empty()
                ? "was not checked for files that changed while they were read"
                : "is inconsistent: files changed while they were read",
            !is_closed_ ? "Check the database before it is used, load its dump if it has one, or "
                          "restore a consistent backup with -backup."
            : has_dump_ ? "PostgreSQL will not start on these files. If `deploy` created the "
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
    const std::vector<ResticSnapshot>& all_;
    std::optional<WalStore> store_;
    RecoveryPlan plan_;
    WallTime last_commit_;
    /// The name of the dump that has replaced the database's files, if any.
    std::string loaded_dump_;
    bool has_dump_{false};
    /// The backup is not labeled consistent, but PostgreSQL was not writing to it unprepared.
    bool was_stopped_{false};
    bool is_closed_{false};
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
