#pragma once
// Finds out through the store whether the cluster that archives WAL there is still running. An idle
// database writes nothing, so its archive cannot tell. The prober writes an object with the
// cluster's name, and an archiver of that cluster that is in contact with its servers deletes it.
// With a key that may not delete, either side overwrites the object with a mark instead.
// All calls block.

#include "drivers/outputs/output_store.h"

namespace nl::backup {

/// Returns false if the store has no WAL, so that nothing could answer a probe.
bool has_wal_archives(drivers::OutputStore& store);

/// Returns true if an archiver answers within two of its rounds. `sleep` passes the time.
Result<bool> probe_cluster(
    drivers::OutputStore& store, const std::string& name, const std::function<void(Duration)>& sleep
);

/// The archiver's side. An empty name on either side matches any.
Result<void> answer_cluster_probe(drivers::OutputStore& store, const std::string& name);

}  // namespace nl::backup
