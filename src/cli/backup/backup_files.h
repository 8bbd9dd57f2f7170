#pragma once
// The forms of `volume backup` and `volume restore` that work on one path of a backup. `request`
// selects the backup, and `query` the volume.

#include "cli/context.h"

namespace nl::cli {

/// Servers of earlier releases respond to these requests with a bare 404.
Result<void> check_servers_know_files(Api& api, const std::string& name, const Query& query);

Result<int> list_backup_files(Context& context, Api& api, const Query& query, Value::Map request);
/// Restores -path into the volume, or into the local directory -output.
Result<int> restore_backup_path(Context& context, Api& api, const Query& query, Value::Map request);

}  // namespace nl::cli
