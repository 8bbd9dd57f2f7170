#pragma once

#include "api/backups/backup_records.h"
#include "model/host_volume.h"

namespace nl::api {

/// Deletes an unused host volume with its data and its backup schedule, and calls `next` with the
/// index of that write. With `force`, it continues if the node cannot delete the data.
Outcome delete_host_volume(
    const model::HostVolume& volume,
    bool force,
    const Context& context,
    const std::function<Outcome(const Context&, Index)>& next
);

}  // namespace nl::api
