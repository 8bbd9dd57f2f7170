#pragma once
// The messages of restic, which has the same exit code for most failures. Only this file reads
// them.

#include "base/error_reason.h"

#include <string_view>

namespace nl::backup {

/// Returns the reason for a failure, given restic's standard error. It is RepositoryMissing only if
/// the store has said so, because initializing a repository that is merely unreachable would
/// overwrite its key.
ErrorReason reason_of_restic_errors(std::string_view errors);

/// Returns true if restic has begun to repeat a request to the store.
bool is_restic_retrying(std::string_view errors);

/// Returns true if the message of `backup --json` is about a file that was deleted meanwhile.
bool is_vanished_file_message(std::string_view message);

/// What `check` or `rebuild-index` has found.
struct ResticFindings {
    bool has_missing_packs{};
    bool has_unlisted_packs{};
    /// The check has run to its end and found damage, as opposed to having failed.
    bool has_damage{};
    /// The new index lacks packs that the old one had.
    bool has_dropped_packs{};
};

ResticFindings restic_findings(std::string_view output);

/// Returns true if a message quotes ENOSPC, as restic, libarchive, PostgreSQL and the C library do.
bool reports_full_disk(std::string_view message);

}  // namespace nl::backup
