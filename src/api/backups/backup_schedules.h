#pragma once
// Registers backup jobs, and updates a volume's schedule when the volume is moved, deleted or
// replaced by a restore.

#include "api/backups/backup_records.h"
#include "model/host_volume.h"
#include "server/backups/backup_volumes.h"

#include <functional>
#include <string>

namespace nl::api {

/// Marks an archiver whose node had a program that reads fences when the archiver was created.
inline constexpr const char* kObeysFenceMeta = "obeys_fence";

/// With the parameter `merge`, adds the `stored` fields that the request's body leaves out.
Result<Request> with_stored_fields(const Request& request, Value stored);

/// Registers a backup job. `next` gets the ID of the job's evaluation, which is nil for a schedule,
/// and the write's index.
Outcome register_backup_job(
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order,
    const Context& context,
    std::function<Outcome(const Context&, const Uuid& eval, Index index)> next
);

/// Registers a backup job that the leader starts by itself. Like the launch of a periodic job, it
/// has no caller whose admission could be checked.
Outcome register_unattended_backup_job(
    const std::string& ns,
    const std::string& id,
    const model::BackupOrder& order,
    const Context& context
);
/// Returns a random ID for a job that runs once.
std::string new_backup_job_id(const model::BackupOrder& order, const Context& context);

/// Returns true if the plan runs commands in the user's tasks, so that setting it needs
/// `alloc-exec`.
bool runs_commands(const model::BackupPlan& plan);

/// Moves the schedule that the volume had on `old_node_id`, if any, to the volume's node.
Outcome move_backup_schedule(
    const model::HostVolume& volume,
    const std::string& old_node_id,
    const Context& context,
    AfterBackupWrite next
);

/// Removes the schedule of a deleted volume, and remembers it for a restore under the same name.
Outcome remove_backup_schedule(
    const model::HostVolume& volume, const Context& context, AfterBackupWrite next
);

/// Gives a host volume that has never been backed up the schedule of the volume that it replaces:
/// another one of its name, or the last one that was deleted. Does nothing if that schedule runs
/// commands that the caller may not run.
Outcome inherit_backup_schedule(
    const server::BackupVolume& volume, const Context& context, AfterBackupWrite next
);

}  // namespace nl::api
