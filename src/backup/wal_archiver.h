#pragma once
// Copies a database's WAL from its volume to the store. It only reads files, so it needs neither
// the database nor the servers. Calls block.

#include "backup/postgres_directory.h"
#include "backup/wal_store.h"

namespace nl::backup {

class WalArchiver {
public:
    struct Progress {
        model::ArchiveProgress archive;
        /// The database needs to retain its log from this position on; 0 before the archive begins.
        std::uint64_t needed_position{};
        bool has_uploaded{};
        /// True if more is waiting, so that the next call should follow at once.
        bool is_behind{};
        /// True if the unfinished segment is so large that ending it costs less than uploading it
        /// again.
        bool wants_switch{};
        bool is_standby{};
    };

    /// Unless `may_begin` is set, a database whose archive cannot be continued is left alone.
    WalArchiver(std::string volume, std::string series, bool may_begin)
        : volume_(std::move(volume)), series_(std::move(series)), may_begin_(may_begin) {}

    /// Uploads what the database has written since the last call. If a segment was removed before
    /// it could be uploaded, this begins a new archive, which needs a new base backup.
    Result<Progress> catch_up(WalStore& store, WallTime now);

private:
    /// Returns the archive that the marker names or announces, if the local log continues it.
    Result<std::optional<WalArchive>> resume(
        WalStore& store, const PostgresDirectory& data, const WalHead& head, WallTime now
    );
    WalArchive new_archive(const WalHead& head, WallTime now) const;

    std::string volume_;
    std::string series_;
    bool may_begin_;
    /// The archive as it is in the store, and the contents of its last segment.
    std::optional<WalArchive> archive_;
    Bytes last_segment_;
};

}  // namespace nl::backup
