#pragma once
// The store that `install -restore` reads, which both of its steps open directly.

#include "agent/backups/backup_archive.h"
#include "cli/context.h"
#include "install/machine.h"

namespace nl::cli {

struct RestoreSource {
    /// The absolute path of a store that is a directory; empty for S3.
    std::string directory;
    std::unique_ptr<drivers::OutputStore> store;
    /// The same store for the backups of volumes, and for the WAL. With a prefix that an earlier
    /// release did not normalize, each is under another spelling.
    std::unique_ptr<drivers::OutputStore> volume_store;
    std::unique_ptr<drivers::OutputStore> wal_store;
};

Result<RestoreSource> open_restore_source(const Context& context);

Result<void> download_object(
    agent::BackupArchive& archive, const std::string& name, const std::string& path
);

/// Puts the `layers` ("NAMESPACE/DIGEST") that the cluster's image storage lacks back there, where
/// every server finds them. Returns the error of each one that the backups lack or have damaged.
Result<StringMap> restore_layers(
    const install::Machine& machine,
    drivers::OutputStore& store,
    agent::BackupArchive& archive,
    const std::string& region,
    const std::vector<std::string>& layers
);

}  // namespace nl::cli
