#pragma once

#include "drivers/outputs/output_store.h"
#include "model/volume_backup.h"

namespace nl::backup {

/// Opens the whole store that a permit names. `given_up` and `retry_for` are as in io::S3Options.
Result<std::unique_ptr<drivers::OutputStore>> open_permitted_store(
    const model::BackupPermit& permit, std::function<bool()> given_up, Duration retry_for
);

}  // namespace nl::backup
