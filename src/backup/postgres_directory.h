#pragma once
// PostgreSQL's data directory in a volume, as the node sees it. All functions block.

#include "backup/confined_directory.h"
#include "backup/postgres_wal.h"
#include "base/fields.h"

namespace nl::backup {

/// The file in the data directory that names the database's WAL archive. It therefore follows the
/// database through a move, and disappears if the database is created anew.
inline constexpr const char* kArchiveMarkerFile = "nomad-archive.json";

/// Unlike postgresql.conf, this file is always in the data directory, and it is read last.
inline constexpr const char* kPostgresSettingsFile = "postgresql.auto.conf";
/// PostgreSQL writes this file at every start, and base backups leave it out.
inline constexpr const char* kPostgresStartFile = "postmaster.opts";
/// The name under which a streamed base backup has that file, for the check of a restore.
inline constexpr const char* kSavedStartFile = "pgsql_tmp.postmaster.opts";
/// Retains a restored database's new log until the archiver has created its slot.
inline constexpr const char* kKeepWalSetting = "wal_keep_size = '256MB' # nomad-lite recovery";

struct ArchiveMarker {
    std::string id;
    /// The volume's series, so that a copy of the files does not write to the same archive.
    std::string series;
    /// A restore sets these as in WalArchive. They are cleared once the archive has begun.
    std::string parent;
    std::string base;
    NL_FIELDS(ArchiveMarker, (1, id), (2, series), (3, parent), (4, base))
};

/// The end of a database's log.
struct WalHead {
    /// The segment that is being written.
    WalSegment current;
    /// The timeline's history file; empty for the first timeline.
    std::string history;
    /// The number of the segment in which the timeline began.
    std::uint64_t first{};
};

struct PostgresDirectory {
    /// Looks for a data directory up to two levels below `volume`, and prefers one that is in use.
    /// Errors: NotFound.
    static Result<PostgresDirectory> find(const std::string& volume);

    /// Returns true while the database replays an archive, or is about to.
    bool is_recovering() const;
    /// Returns true if the files are those of a running database that is not in backup mode.
    bool is_in_use() const;
    /// Returns the identifier that a database shares with its backups and standbys, if it is
    /// readable.
    Bytes system_id() const;
    /// Returns database_identity(), or "" if the WAL is not readable.
    std::string identity() const;
    /// Returns an empty marker if there is no valid one for `series`.
    ArchiveMarker marker(const std::string& series) const;
    Result<void> write_marker(const ArchiveMarker& marker) const;

    /// These add or remove a whole line of kPostgresSettingsFile, durably and only if necessary.
    Result<void> add_setting(std::string_view line) const;
    Result<void> remove_setting(std::string_view line) const;
    /// Returns the path under which the running server knows this directory.
    std::string directory_in_task() const;

    Result<WalHead> wal_head() const;
    /// Returns the written part of a segment, without trailing zeros. Errors: NotFound if
    /// PostgreSQL has removed or reused the file.
    Result<Bytes> read_wal(const WalSegment& segment) const;
    /// For a base backup, returns the segment in which its recovery starts.
    Result<WalSegment> backup_start() const;

    ConfinedDirectory files;
    /// The directory's path in the volume; empty if it is the volume itself.
    std::string relative;
};

/// Returns the name of the segment in which the recovery of a backup with this label starts.
std::string backup_start_name(std::string_view label);

/// Returns a random ID for a WAL archive.
std::string new_archive_id();

}  // namespace nl::backup
