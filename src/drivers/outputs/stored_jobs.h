#pragma once
// Implements protocol/stored_jobs.h. Files that are not named like outputs are left alone,
// because the store also has backups and images, and users may keep files of their own there.

#include "drivers/outputs/output_store.h"
#include "protocol/stored_jobs.h"

namespace nl::drivers {

/// `prefix` is "NAMESPACE/".
Result<std::vector<protocol::StoredJob>> list_stored_jobs(
    OutputStore& store, const std::string& prefix
);
/// `job` is "NAMESPACE/JOB/". Later runs than `last_run` belong to a new job with the same ID.
Result<void> remove_stored_job(
    OutputStore& store, const std::string& job, const std::string& last_run
);

}  // namespace nl::drivers
