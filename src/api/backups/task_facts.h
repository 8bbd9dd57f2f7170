#pragma once
// Members that accompany a model::BackupPermit or model::BackupReport in the same JSON object. An
// agent that does not know them ignores them, and they are empty if it was the sender.

#include "base/codec.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::api {

/// Begins the last line of a restore that has skipped WAL archives.
inline constexpr std::string_view kSkippedArchivesWarning = "Warning: the restore has skipped ";
/// Begins the line with which an export task says that its files can be downloaded.
inline constexpr std::string_view kExportReadyPrefix = "Read from backup ";
/// In the directory of a task: the files that it has restored, and for an export an empty file that
/// follows them in the download, to show that none was cut off.
inline constexpr const char* kRestoredFilesPath = "local/restored";
inline constexpr const char* kExportEndPath = "local/restored.end";

/// Tells a directory store from an empty mount point or another store. A mark is the name of an
/// empty file in the store's root.
struct StoreIdentity {
    /// The mark of the store that the cluster has used, if any.
    std::string mark{};
    /// The mark for a store that lacks one. Each `operator store apply` changes it. If it is empty,
    /// there is nothing to check.
    std::string new_mark{};
    /// True if the store has not been used since it was configured.
    bool accepts_any{};
    /// Paths of backups, any of which identifies a store without a mark. A component that ends in
    /// `*` is a prefix.
    std::vector<std::string> known_backups{};
    /// What to do about a directory that is not the store, without a final period.
    std::string advice{};
    NL_FIELDS(
        StoreIdentity, (1, mark), (2, new_mark), (3, accepts_any), (4, known_backups), (5, advice)
    )
};

/// The result of comparing a directory with a StoreIdentity.
struct StoreObservation {
    /// The identity's new_mark; empty if nothing was compared.
    std::string configuration{};
    /// The directory's mark, if it is the store and has one.
    std::string mark{};
    /// The directory's path, if it is not the store.
    std::string wrong_path{};
    NL_FIELDS(StoreObservation, (1, configuration), (2, mark), (3, wrong_path))
};

/// What a restore cannot learn from the store.
struct RestoreFacts {
    /// For each series, the time before which all confirmed transactions were archived.
    Map<std::int64_t> archived_until{};
    /// The series whose WAL does not reach the store.
    std::vector<std::string> failing_series{};
    /// True if the volume takes the place of one on a lost node.
    bool replaces_lost{};
    /// True if backups that were reported as failed may be skipped.
    bool skips_failed{};
    /// True if the volume's schedule has a `before` command. Older backups do not record that.
    bool has_before{};
    /// True if the restore is a command of its own, so that refusing it interrupts no recovery of
    /// a node or a cluster.
    bool can_ask_user{};
    NL_FIELDS(
        RestoreFacts,
        (1, archived_until),
        (2, failing_series),
        (3, replaces_lost),
        (4, skips_failed),
        (5, has_before),
        (6, can_ask_user)
    )
};

/// What is known of the pack files of a restic repository. restic trusts its index, so a backup
/// would otherwise refer to data that the store has lost.
struct PackFacts {
    /// Identifies the files that the last backup left behind; empty if they are unknown.
    std::string digest{};
    /// True if data may have been lost since, so that a backup cannot build on the last one.
    bool may_have_loss{};
    NL_FIELDS(PackFacts, (1, digest), (2, may_have_loss))
};

/// What a scrub or a backup has found out about the files of its repository.
struct RepositoryFindings {
    /// The last file that this round of scrubs has read; empty between two rounds.
    std::string cursor{};
    /// The files whose contents do not match their names, relative to the repository.
    std::vector<std::string> damaged_files{};
    /// Why the newest backups may not be restorable; empty if nothing like that was found.
    std::string damage{};
    /// True if backups lack data, which those that were made before a repair may do.
    bool has_broken_backups{};
    std::int64_t bytes_read{};
    NL_FIELDS(
        RepositoryFindings,
        (1, cursor),
        (2, damaged_files),
        (3, damage),
        (4, has_broken_backups),
        (5, bytes_read)
    )
};

struct PermitFacts {
    StoreIdentity store{};
    RestoreFacts restore{};
    /// The IDs of the repository's WAL archives that this cluster's archivers wrote last.
    std::vector<std::string> own_archives{};
    PackFacts packs{};
    /// The findings of earlier jobs.
    RepositoryFindings findings{};
    /// True if a user has accepted inconsistent backups of the volume.
    bool file_by_file{};
    NL_FIELDS(
        PermitFacts,
        (1, store),
        (2, restore),
        (3, own_archives),
        (4, packs),
        (5, findings),
        (6, file_by_file)
    )
};

struct ReportFacts {
    StoreObservation store{};
    /// True if an inconsistent backup has a current dump.sql, or was prepared by a command.
    bool has_dump{};
    PackFacts packs{};
    RepositoryFindings findings{};
    /// True if a restore has failed because the store has no backup that it could choose.
    bool has_no_backup{};
    NL_FIELDS(ReportFacts, (1, store), (2, has_dump), (3, packs), (4, findings), (5, has_no_backup))
};

/// Returns an object with the members of two objects.
inline Value with_facts(const Value& message, const Value& facts) {
    ValueMap out = *message.as_map();
    out.insert(facts.as_map()->begin(), facts.as_map()->end());
    return out;
}

}  // namespace nl::api
