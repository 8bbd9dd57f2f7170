#pragma once
// Replaces the dynamic host volumes of a lost node with their backups.

#include "cli/context.h"

namespace nl::cli {

/// Returns the list entries of a node's dynamic host volumes in all namespaces.
Result<Value::List> volumes_of_node(Api& api, const std::string& node_id);

/// Checks that a node is ready to run restore jobs.
Result<void> check_restore_node(Api& api, const std::string& node_id);
/// Checks that `volume` can be replaced on the node `target`. Errors: FailedPrecondition if it has
/// no backup or its name is in use there; API errors.
Result<void> check_replaceable(
    const Context& context, Api& api, Doc volume, const std::string& target
);

enum class BackupChoice : unsigned char {
    /// The volume's newest backup in the store.
    Newest,
    /// The last backup that the cluster's state knows.
    Recorded,
};
/// Restores `volume` on the node `target` and then deletes the old volume, which lets its jobs
/// start. The old node must have been purged. A failed restore can be repeated.
Result<void> replace_lost_volume(
    Context& context, Api& api, Doc volume, const std::string& target, BackupChoice choice
);

}  // namespace nl::cli
