#pragma once
// The WAL archives of one volume name in the store (docs/formats/cluster_backup.md). Calls block
// and are not thread-safe.

#include "backup/postgres_wal.h"
#include "drivers/outputs/output_store.h"
#include "model/volume_backup.h"

#include <functional>
#include <memory>
#include <optional>
#include <set>

namespace nl::backup {

/// The unbroken log of one database on one timeline. A restore begins a new archive, because two
/// restores of the same backup would give their timelines the same number.
struct WalArchive {
    std::string id;
    /// The volume, as in model::VolumeBackup.
    std::string series;
    /// The archive and the base backup from which the database was restored, if any.
    std::string parent;
    std::string base;
    std::int64_t timeline{};
    /// The timeline's history file.
    std::string history;
    std::int64_t segment_bytes{};
    /// The numbers of the first and the last segment. The last is incomplete.
    std::int64_t first{};
    std::int64_t last{};
    /// When the archive began, and when it last changed.
    std::int64_t start_time{};
    std::int64_t end_time{};
    /// What ALTER SYSTEM had written by then, which the WAL does not record; empty if unknown.
    std::string settings{};

    WalSegment segment(std::int64_t number) const;

    NL_FIELDS(
        WalArchive,
        (1, id),
        (2, series),
        (3, parent),
        (4, base),
        (5, timeline),
        (6, history),
        (7, segment_bytes),
        (8, first),
        (9, last),
        (10, start_time),
        (11, end_time),
        (12, settings)
    )
};

/// Tells an archive's database that it has been restored elsewhere (archive_fence.h).
struct WalFence {
    /// The end of the WAL that the restore could see; 0 while it waits for the database to stop.
    std::int64_t position{};

    NL_FIELDS(WalFence, (1, position))
};

struct WalListing {
    std::vector<WalArchive> archives{};
    /// The IDs of the archives that no key opens, such as those of another cluster.
    std::vector<std::string> skipped{};
};

class WalStore {
public:
    /// The first key encrypts, and any of them decrypts.
    WalStore(
        std::unique_ptr<drivers::OutputStore> objects,
        std::string directory,
        std::vector<std::string> keys
    );
    /// Opens the store of a permit. The other arguments are as in io::S3Options.
    static Result<WalStore> open(
        const model::BackupPermit& permit,
        std::function<bool()> given_up,
        Duration retry_for,
        io::S3OnWait on_wait = {}
    );

    /// From now on, segments and archives are written to a spool in the directory `volume`, and
    /// reads find them there first. Writes fail with ResourceExhausted before the disk is full.
    void use_spool(const std::string& volume);
    bool uses_spool() const { return spool_ != nullptr; }
    /// Moves what that spool has of `series` into the store. If it is interrupted, the next call
    /// continues. Call it before archiving anything else.
    Result<void> upload_spool(const std::string& volume, const std::string& series);

    /// `own` has the IDs that the cluster has recorded for its archivers. Errors: those of the
    /// store; Corruption if no key opens one of those, or the parent of a readable archive, unless
    /// that parent is provably another cluster's.
    Result<WalListing> archives(const std::vector<std::string>& own);
    /// Tells a damaged description from another cluster's key, by reading the archive's first and
    /// last segment. Returns the archive's timeline if a key opens either, and 0 if no key does.
    /// Errors: NotFound if it has no segments, and those of the store.
    Result<std::uint32_t> readable_timeline(const std::string& id);
    /// Errors: NotFound, Corruption, and those of the store.
    Result<WalArchive> archive(const std::string& id);
    /// Call it after the segments that `archive` names are stored.
    Result<void> write_archive(const WalArchive& archive);

    Result<void> write_segment(const WalArchive& archive, std::int64_t number, BytesView data);
    /// Errors: NotFound, Corruption, and those of the store.
    Result<Bytes> read_segment(const WalArchive& archive, std::int64_t number);
    /// Returns no bytes if the archive's last segment is gone.
    Result<Bytes> last_segment_header(const WalArchive& archive);

    Result<std::optional<WalFence>> fence(const std::string& archive_id);
    Result<void> write_fence(const std::string& archive_id, const WalFence& fence);
    Result<void> remove_fence(const std::string& archive_id);

    std::string segment_directory(const WalArchive& archive, std::int64_t number) const;
    /// Returns the names of the objects in such a directory.
    Result<std::set<std::string>> list(const std::string& directory);
    /// Returns the names of the snapshots in the volume's restic repository, without reading them.
    Result<std::set<std::string>> list_snapshots();
    /// Returns a digest of the names and sizes of that repository's pack files.
    Result<std::string> digest_of_packs();

    /// Deletes the segments before `number`. If it is interrupted, the next call continues.
    Result<void> remove_before(const WalArchive& archive, std::int64_t number);
    Result<void> remove(const WalArchive& archive);

private:
    std::string repository_directory() const;
    WalStore open_spool(const std::string& volume) const;
    Result<void> upload_spooled(WalStore& spool, const WalArchive& spooled);
    std::string segment_object(const WalArchive& archive, std::int64_t number) const;
    Result<void> write(const std::string& name, BytesView data);
    Result<Bytes> read(const std::string& name);

    std::unique_ptr<drivers::OutputStore> objects_;
    std::string directory_;
    std::vector<std::string> keys_;
    std::unique_ptr<WalStore> spool_;
    std::string spool_volume_;
};

}  // namespace nl::backup
