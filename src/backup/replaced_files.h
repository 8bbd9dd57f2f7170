#pragma once
// Protects what a volume holds before a restore replaces it. All calls block.

#include "backup/backup_session.h"
#include "backup/postgres_directory.h"
#include "backup/recovery_plan.h"

namespace nl::backup {

class ReplacedFiles {
public:
    /// `all` is the result of Restic::open(). Both references must outlive this object.
    ReplacedFiles(
        BackupSession& session, VolumeDirectory volume, const std::vector<ResticSnapshot>& all
    );

    /// Archives the rest of the database's WAL, or spools it in the volume if the store does not
    /// take it. Opens `store` if it is needed; the restore must then read through it.
    void save_wal(std::optional<WalStore>& store);

    /// Fails, unless the restore is forced, if the `restored` files may lack commits that the user
    /// has asked for. `last_commit` is the last one that `plan` recovers, or zero.
    Result<void> check_nothing_is_missing(
        const PostgresDirectory& restored, const RecoveryPlan& plan, WallTime last_commit
    ) const;

    /// Returns true if there are no files, or only those that a restore wrote from a backup that
    /// still exists.
    bool is_dispensable() const { return is_dispensable_; }
    /// Returns true if the files may have commits that no restore can bring back.
    bool has_unsaved_wal() const { return !unsaved_reason_.empty(); }

    /// Call it once the volume has the files of this backup.
    void note_restored(const std::string& backup_id) const;

private:
    Result<void> catch_up(WalStore& store);
    Result<void> archive_or_spool(WalStore& store);
    Result<void> check_is_restorable(WalStore& store) const;
    bool is_failing(const std::string& series) const;
    std::string stamp_path() const;

    BackupSession& session_;
    VolumeDirectory volume_;
    const std::vector<ResticSnapshot>& all_;
    bool is_dispensable_{};
    /// The archive that has all of the database's WAL, if any.
    std::string archive_id_;
    /// True if the database cannot have confirmed anything that is not archived or spooled.
    bool is_caught_up_{};
    std::string unsaved_reason_;
};

}  // namespace nl::backup
