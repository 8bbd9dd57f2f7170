#pragma once
// Finds damage in a restic repository within a limit on traffic. restic names each file after the
// SHA-256 of its contents, so the files can be verified one by one, without a lock or disk space.
// All calls block.

#include "api/backups/task_facts.h"
#include "backup/restic.h"
#include "drivers/outputs/output_store.h"

namespace nl::backup {

/// Reads the files that are `known` to be damaged again, and then continues after its cursor until
/// `read_limit` bytes have been read, or all files. `directory` ends with a slash.
Result<api::RepositoryFindings> scrub_files(
    drivers::OutputStore& store,
    const std::string& directory,
    const api::RepositoryFindings& known,
    std::int64_t read_limit
);

/// Returns the damage that a check of the index shows, or "". A repair leaves earlier backups
/// broken until they expire, so that counts only if it is not `known`.
std::string describe_index_damage(
    const Restic::IndexCheck& check, const api::RepositoryFindings& known
);

}  // namespace nl::backup
