#pragma once
// Uses the store as a witness, so that a database and its restored copy never both write unnoticed.
// The restore writes a fence for the old archive. The old node's archiver stops its database when
// it reads the fence, and for no other reason. The new one reports what was committed meanwhile.
// All calls block.

#include "backup/backup_session.h"
#include "backup/postgres_directory.h"

namespace nl::backup {

/// The restore's side, for a volume whose previous node may still be running.
class ArchiveTakeover {
public:
    ArchiveTakeover(BackupSession& session, WalStore& store, WalArchive old)
        : session_(session), store_(store), old_(std::move(old)) {}

    /// Waits until the old archive is known to stand still. If it advances, this fails, or, in a
    /// forced restore, fences the old database first so that its last transactions are included.
    Result<void> begin();
    /// Call it just before the restored files replace the volume's.
    Result<void> commit();
    /// Lets the old database run again, after the restore has failed.
    void abort();

private:
    /// Returns true if the archive has changed since it was last read.
    Result<bool> refresh();
    /// Returns false as soon as the archive changes.
    Result<bool> await_silence();
    void write_fence();
    std::unexpected<Error> refusal() const;

    BackupSession& session_;
    WalStore& store_;
    WalArchive old_;
    /// The end of the old archive when the restore began to read it.
    std::uint64_t position_{};
    bool is_fenced_{false};
};

/// The old node's side. Stops the volume's database and keeps it from starting if its archive is
/// fenced, and undoes that if the fence is gone. Returns true while it is fenced.
Result<bool> obey_fence(WalStore& store, const std::string& volume, const std::string& series);

/// Counts the transactions that `archive` has after its fence. The result is empty if there are
/// none, or if it has no fence.
Result<model::ArchiveFork> commits_after_fence(WalStore& store, const WalArchive& archive);

}  // namespace nl::backup
