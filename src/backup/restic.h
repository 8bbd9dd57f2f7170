#pragma once
// Runs restic on one repository. Secrets are passed in the environment, never as arguments. All
// calls block. Source: restic's manual, for version 0.14 and later.

#include "base/bytes.h"
#include "base/error.h"
#include "model/volume_backup.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::backup {

struct ResticSnapshot {
    model::VolumeBackup backup;
    /// "UID:GID:MODE" of the volume's root directory, which restic does not record; empty if
    /// unknown.
    std::string root;
    /// As in model::BackupPermit.
    std::string continues{};
    /// The ID that the snapshot had before its tags were changed.
    std::string original{};
    /// For a base backup of PostgreSQL, the name of the WAL segment at which its recovery starts.
    std::string wal_start{};
    /// True if no schedule made it, so that it does not count towards a schedule's `keep`.
    bool is_extra{};
    /// True if its stream was not confirmed to be complete. It is not a backup.
    bool is_incomplete{};
    /// If set, this is not a backup, and only carries the labels of the snapshot with that ID.
    std::string labels_of{};
    /// True if it has the files of a running PostgreSQL, and if it has a current dump.sql. A
    /// restore finds both out from the files, because older backups lack these labels.
    bool has_live_postgres{};
    bool has_dump{};
    /// True if a `before` command prepared it.
    bool has_before{};
    /// The database_identity() of its PostgreSQL; empty if it has none, or if that is unknown.
    std::string database{};
};

/// Parses the output of `restic snapshots --json`, oldest first. Errors: InvalidArgument.
Result<std::vector<ResticSnapshot>> read_restic_snapshots(std::string_view json);

/// Returns the IDs of the snapshots of `series` that are older than its newest `keep`; none if
/// `keep` is 0. Extra ones count only if `counts_extra` is set. Failed ones count only towards a
/// `keep` of their own, so that they displace no good backup.
std::vector<std::string> expired_snapshots(
    const std::vector<ResticSnapshot>& all,
    const std::string& series,
    std::int64_t keep,
    bool counts_extra = true,
    bool file_by_file = false
);

/// Returns the snapshot whose ID starts with `id`. If `id` is empty, returns the newest snapshot of
/// `series`, or else `continues`, or else the newest overall, provided that all come from one node
/// or one series. `id` can also be a series, which selects the newest snapshot of that volume or of
/// the volumes that replaced it; `continues` is as in model::BackupPermit. Errors: NotFound,
/// InvalidArgument.
Result<ResticSnapshot> choose_snapshot(
    const std::vector<ResticSnapshot>& all,
    const std::string& id,
    const std::string& series,
    const std::string& continues = ""
);

/// Returns true if `name` is `path` or is below it. The empty path is the root.
bool is_within_path(std::string_view name, std::string_view path);

class Restic {
public:
    struct Options {
        std::string program;
        std::string cache;
        std::string repository;
        StringMap environment;
        std::vector<std::string> store_options;
        std::vector<std::string> keys;
        /// Called at least once a second while restic runs. Returning an error interrupts restic.
        std::function<Result<void>()> check_can_continue;
        /// The rest is set only for a bucket. This waits until it responds, and returns true if it
        /// did not at first.
        std::function<Result<bool>()> await_store{};
        /// Returns false if the key may not delete backups, which restic would retry for minutes.
        std::function<bool()> may_delete{};
        /// Called once, when restic first repeats a request.
        std::function<void(const Error&)> on_wait{};
    };
    struct IndexCheck {
        /// The index lists a pack file that the store lacks, or has with another size.
        bool has_missing_packs{};
        /// The store has pack files that the index lacks, as after an interrupted backup.
        bool has_unlisted_packs{};
        /// A backup needs data that cannot be found.
        bool has_errors{};

        /// Returns true if repair_index() would keep backups from using lost data, or find some.
        bool needs_repair() const {
            return has_missing_packs || (has_errors && has_unlisted_packs);
        }
    };
    struct BackupResult {
        std::string id;
        std::int64_t size_bytes{};
        std::int64_t added_bytes{};
    };

    /// Takes the next bytes of a stream, and returns false if restic has exited.
    using Sink = std::function<bool(Bytes)>;

    explicit Restic(Options options) : options_(std::move(options)) {}

    /// Finds the key that opens the repository and returns its snapshots. Must be called first. If
    /// `writes` is set, a missing repository is created. Errors: NotFound (no repository),
    /// PermissionDenied (no matching key).
    Result<std::vector<ResticSnapshot>> open(bool writes);
    Result<std::vector<ResticSnapshot>> snapshots(bool locks);
    /// Backs up a directory. Files unchanged since the snapshot `parent` (empty for none) are not
    /// read again.
    Result<BackupResult> back_up(
        const std::string& directory, const ResticSnapshot& labels, const std::string& parent
    );
    /// Stores the tar archive that `write` produces on another thread. It returns the labels, with
    /// the time at which the backup ended. Until they are set, the snapshot is incomplete.
    Result<BackupResult> back_up_tar(
        const std::string& node, const std::function<Result<ResticSnapshot>(const Sink&)>& write
    );
    /// Labels a snapshot as consistent, and returns its new ID.
    Result<std::string> mark_consistent(const std::string& id);
    /// Deletes the snapshots and prunes data that no other snapshot uses. Errors: Conflict while
    /// another process has a lock, PermissionDenied if the key may not delete.
    Result<void> forget(const std::vector<std::string>& ids);
    Result<void> verify();
    /// Compares the index with the store's files and the backups. Takes no lock, and reads no data.
    Result<IndexCheck> check_index();
    /// Makes the index agree with the pack files in the store, without reading those that it knows.
    /// Returns true if it had listed data that is gone. Errors: Conflict while another process has
    /// a lock.
    Result<bool> repair_index();
    /// Restores the backup, or only its `path` with the directories that lead to it.
    Result<void> restore(
        const model::VolumeBackup& backup,
        const std::string& directory,
        const std::string& path = ""
    );
    /// Gives `read` a descriptor with the backup's tar archive, if it has that format, and
    /// otherwise with the output of `restic ls --json` for `path`. An error of `read` ends restic.
    Result<void> read_contents(
        const model::VolumeBackup& backup,
        const std::string& path,
        const std::function<Result<void>(int)>& read
    );

private:
    struct ProcessResult {
        int code{};
        std::string out;
        std::string errors;
        /// What `errors` means.
        ErrorReason reason{};
    };
    Result<ProcessResult> run_once(
        const std::vector<std::string>& args,
        const std::string& directory,
        int input = -1,
        int output = -1
    );
    /// Runs restic once, while `use` serves its standard input or output on another thread.
    Result<ProcessResult> run_with_stream(
        const std::vector<std::string>& args, bool is_input, const std::function<void(int)>& use
    );
    /// Changes a snapshot's tags, and returns its ID, which may have changed.
    Result<std::string> retag(
        const std::string& id, const std::string& removed, const std::string& added
    );
    Result<void> add_label_snapshot(const std::string& id, const std::string& tags);
    /// A repair removes missing packs from the index. This lists those that have returned since,
    /// and returns true if there were any.
    bool index_returned_packs();
    Result<void> restore_once(
        const model::VolumeBackup& backup, const std::string& directory, const std::string& path
    );
    bool may_delete() const { return !options_.may_delete || options_.may_delete(); }
    /// Returns true if restic has failed because of an outage of the store, which is over.
    bool outlasts_outage(const ProcessResult& ended) const;
    /// Runs restic, retrying a bounded number of times while the repository is locked, and after an
    /// outage.
    Result<ProcessResult> run(
        const std::vector<std::string>& words, const std::string& folder = ""
    );
    /// Runs restic and returns its output. A nonzero exit code is an error that includes the tail
    /// of restic's standard error.
    Result<std::string> output_of(const std::vector<std::string>& args);

    Options options_;
    std::size_t key_{0};
    /// The IDs of the incomplete snapshots that the last listing has left out.
    std::vector<std::string> incomplete_;
    /// The IDs of that listing's label snapshots, by the backup that each describes.
    StringMap label_snapshots_;
};

}  // namespace nl::backup
