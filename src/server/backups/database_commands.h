#pragma once
// The commands with which backup jobs use a database's own programs. They run in a task of the
// user's image, so they need only a POSIX shell and what the official images have. Pure.

#include "model/volume_backup.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

/// Returns the command `which` for the database's own task, or nothing if there is no such command.
/// - "stream" writes a base backup without WAL to `kBaseBackupPipe`, in the directory that its
///   argument names.
/// - "base" writes a copy of the volume with a base backup to `kBaseBackupDirectory` in the data
///   directory. Its argument is that directory's path in the volume.
/// - "slot" maintains the replication slot that retains WAL until it is archived. Its arguments are
///   the oldest position that is still needed, the disk's free MiB, and whether to end the segment.
/// - "release" drops that slot.
std::vector<std::string> postgres_command(
    std::string_view which, const std::vector<std::string>& arguments
);

/// Returns the command `which` for the helper task of a backup job, or nothing. It works on
/// `kScratchDirectory` in the allocation's shared directory. `data` is the path of PostgreSQL's
/// data directory in it. A check that fails for a reason other than the backup prints
/// model::kCheckNotRunPrefix and that reason.
/// - "check" runs the database's check, and then the user's `check` if there is one.
/// - "login" lets PostgreSQL recover, logs in and runs a query. If the shared directory has
///   `kPasswordFile`, it logs in as the application, and first gives the role that password if
///   needed.
/// - "stream" is as above, but uses the shared directory for the pipe and the server's socket.
/// - "load" replaces PostgreSQL's files with a new database that is loaded from dump.sql.
std::vector<std::string> helper_command(
    std::string_view which,
    std::string_view database,
    const std::string& data,
    const std::vector<std::string>& check
);

}  // namespace nl::server
