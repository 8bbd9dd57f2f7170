#pragma once
// Works out what a job gives its PostgreSQL, for the check of a restored copy. The helper task has
// no identity with which it could render the job's templates, so the leader renders them.

#include "api/context.h"
#include "model/volume_backup.h"

namespace nl::api {

/// Sets the fields of `permit` that start with `check_`. `alloc` is the backup job's allocation on
/// `node`. What cannot be rendered from the job and its own variables is left out. If the order has
/// a user's command, those variables provide only the names of the role and the database.
void add_check_settings(
    const state::AllocView& alloc,
    const model::Node& node,
    const Context& context,
    model::BackupPermit& permit
);

}  // namespace nl::api
