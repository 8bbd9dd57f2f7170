#pragma once

#include "drivers/outputs/output_store.h"
#include "model/volume_backup.h"

namespace nl::backup {

/// Opens the whole store that a permit names. The other arguments are as in io::S3Options.
Result<std::unique_ptr<drivers::OutputStore>> open_permitted_store(
    const model::BackupPermit& permit,
    std::function<bool()> given_up,
    Duration retry_for,
    io::S3OnWait on_wait = {}
);

/// The same for restic's files, whose prefix may be spelled differently from that of the WAL.
Result<std::unique_ptr<drivers::OutputStore>> open_store_of_restic(
    const model::BackupPermit& permit, std::function<bool()> given_up, io::S3OnWait on_wait
);

/// Returns the directory of the permit's repository in that store, with a trailing slash.
std::string repository_directory(const model::BackupPermit& permit);

}  // namespace nl::backup
