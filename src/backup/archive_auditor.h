#pragma once
// Checks regularly that what an archiver uploads can be restored, and that no earlier database of
// the volume has gone on writing. It has its own thread, so a slow store delays nothing else.

#include "backup/backup_session.h"

#include <atomic>
#include <future>

namespace nl::backup {

class ArchiveAuditor {
public:
    struct Findings {
        model::RestoreCheck check;
        model::ArchiveFork fork;
    };

    explicit ArchiveAuditor(BackupSession& session) : session_(session) {}
    ~ArchiveAuditor() { is_cancelled_ = true; }
    ArchiveAuditor(const ArchiveAuditor&) = delete;
    ArchiveAuditor& operator=(const ArchiveAuditor&) = delete;

    /// Starts an audit of the archive if one is due, and returns the result of one that has ended.
    std::optional<Result<Findings>> poll(const std::string& archive);
    /// Returns the last backup that the servers had recorded when the latest audit began.
    const std::string& last_backup_id() const { return last_backup_id_; }

private:
    Result<Findings> audit(
        const model::BackupPermit& permit, Restic& restic, const std::string& id
    );
    Result<void> read_snapshots(WalStore& store, Restic& restic);

    BackupSession& session_;
    std::optional<Instant> due_;
    Duration interval_;
    std::string last_backup_id_;
    std::atomic<bool> is_cancelled_{false};

    // Only the audit's thread uses these. restic runs only when the names have changed.
    std::set<std::string> snapshot_names_;
    std::vector<ResticSnapshot> snapshots_;
    /// By archive ID: its end time when it was last read, and the result.
    Map<std::pair<std::int64_t, model::ArchiveFork>> forks_;

    /// Its destructor waits for the thread, so it is the last member.
    std::future<Result<Findings>> running_;
};

}  // namespace nl::backup
