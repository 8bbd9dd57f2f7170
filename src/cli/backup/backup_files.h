#pragma once
// The forms of `volume backup` and `volume restore` that work on one path of a backup. `request`
// selects the backup, and `query` the volume.

#include "cli/context.h"

namespace nl::cli {

Result<int> list_backup_files(Context& context, Api& api, const Query& query, Value::Map request);
/// Restores -path into the volume, or into the local directory -output.
Result<int> restore_backup_path(Context& context, Api& api, const Query& query, Value::Map request);

}  // namespace nl::cli
