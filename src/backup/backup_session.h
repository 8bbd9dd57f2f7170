#pragma once
// What the actions of a backup task share: its conversation with the servers, and its access to the
// volume and the store. All calls block.

#include "agent/backups/store_mark.h"
#include "backup/restic.h"
#include "backup/task_host.h"
#include "backup/volume_directory.h"
#include "backup/wal_store.h"
#include "base/byte_size.h"
#include "base/failure.h"
#include "io/clock.h"

#include <atomic>

namespace nl::backup {

/// The allocation's shared directory, from the task's working directory.
inline constexpr const char* kSharedDirectory = "../alloc";
/// How long to retry while no server is reachable, such as during an election or an agent restart.
inline constexpr Duration kBackupServerTimeout = minutes(10);
inline constexpr Duration kBackupRetryInterval = seconds(1);

/// Makes SIGINT and SIGTERM stop the task in an orderly way.
void catch_backup_stop();
/// Thread-safe.
bool is_backup_stopped();
void sleep_for(Duration duration);

/// How a command in another task has ended.
struct CommandEnd {
    enum class Kind : unsigned char {
        Succeeded,
        /// It exited with an error, or reached its deadline.
        Failed,
        /// It did not start, was killed, or met an obstacle, which says nothing about its input.
        Prevented,
    };
    Kind kind{};
    /// What BackupSession::run_command() returns.
    Result<void> result{};
    /// The obstacle, if the command has named one.
    std::string obstacle{};
};

/// Decodes the last line of the servers' stream for the command called `name`.
CommandEnd decode_command_end(const std::string& name, std::string_view line);

class BackupSession {
public:
    explicit BackupSession(const TaskHost& task_host) : host(task_host) {}

    WallTime now() const { return io::wall_now(); }

    /// These retry until the timeout. Errors: Unavailable if no server responded; any other error
    /// is the server's rejection. A permit also updates `facts`.
    Result<model::BackupPermit> fetch_permit(Duration timeout);
    Result<void> send_report(Duration timeout);
    /// Sets `permit`, once no earlier job is in the way.
    Result<void> await_turn();
    /// Checks that the task still has access to the volume.
    Result<void> check_permit(Duration timeout);
    /// Returns an error if the operation must stop.
    Result<void> check_can_continue();

    /// Has the servers run the command `which` in `task`. Errors: Unavailable if no server reported
    /// its exit status.
    Result<void> run_command(
        const char* which,
        const std::string& task,
        bool is_stoppable,
        Query arguments = {},
        const std::atomic<bool>* is_cancelled = nullptr
    ) {
        return run_to_end(which, task, is_stoppable, std::move(arguments), is_cancelled).result;
    }
    /// The same, with the outcome. Another thread can end the command through `is_cancelled`.
    CommandEnd run_to_end(
        const char* which,
        const std::string& task,
        bool is_stoppable,
        Query arguments = {},
        const std::atomic<bool>* is_cancelled = nullptr
    );

    /// `check` replaces check_can_continue(), for use on another thread.
    Restic make_restic(std::function<Result<void>()> check = {});
    Result<WalStore> open_wal_store();
    /// Opens the store for restic's files, which are in repository_directory().
    Result<std::unique_ptr<drivers::OutputStore>> open_repository_store();
    /// Fails at once if the key may not write to a bucket, which restic would retry for a minute.
    Result<void> check_bucket_is_writable();
    /// Fails if the store is a directory, and not the one that the cluster has used.
    Result<void> check_store(agent::StoreUse use);
    Result<VolumeDirectory> volume() const;
    /// Puts the store's contents into the report.
    void note_list(const std::vector<ResticSnapshot>& all);

    const TaskHost& host;
    model::BackupPermit permit;
    api::PermitFacts facts;
    model::BackupReport report;
    api::ReportFacts report_facts;
    /// If set, check_can_continue() also calls check_permit(). A mounted volume must be released
    /// when the allocation that mounted it stops, and a restore must stop when a job claims it.
    bool watches{false};
    /// If set, check_can_continue() also calls it.
    std::function<Result<void>()> check_resources;

private:
    Result<std::string> send_request(
        const char* method, const char* what, const std::string& body, Duration timeout
    );

    void print_wait(const Error& reason) const;
    /// As in Restic::Options.
    Result<bool> await_bucket();
    bool may_delete_backups();

    WallTime watched_;
};

// The actions other than a backup. `all` is the result of Restic::open().
Result<void> restore_backup(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
);
Result<void> test_restore(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
);
Result<void> archive_wal(BackupSession& session);
/// The actions on one path of a backup.
Result<void> list_files(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
);
Result<void> restore_path(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
);
Result<void> export_path(
    BackupSession& session, Restic& restic, const std::vector<ResticSnapshot>& all
);

}  // namespace nl::backup
