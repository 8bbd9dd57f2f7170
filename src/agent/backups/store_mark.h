#pragma once
// Checks that a directory is the store that the cluster has used (api/backups/store_identity.h).

#include "api/backups/task_facts.h"
#include "base/error.h"

namespace nl::agent {

enum class StoreUse : unsigned char {
    /// Changes nothing in the directory.
    Read,
    /// Marks a store that is recognized by its backups.
    Watch,
    /// Also marks a store at its first use.
    BackUp,
};

/// Compares the directory `path` with `identity`. `data_dir` is the agent's data directory, or a
/// directory in it. Blocks for as long as the file system of `path` does.
api::StoreObservation observe_store(
    const std::string& path,
    const std::string& data_dir,
    const api::StoreIdentity& identity,
    StoreUse use
);

/// Returns a text that differs among the disks that have been accepted as the store, and that a
/// backup does not change. It starts with `identity.new_mark`.
std::string disk_identity(const std::string& path, const api::StoreIdentity& identity);

/// Errors: FailedPrecondition, with the way out, if the directory is not the store.
Result<void> require_own_store(
    const api::StoreObservation& seen, const api::StoreIdentity& identity
);

}  // namespace nl::agent
