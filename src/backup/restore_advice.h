#pragma once
// The commands that a restore offers when it refuses a backup.

#include "backup/backup_session.h"
#include "backup/database_histories.h"

namespace nl::backup {

/// Prints the commands that restore the volume's newest consistent backup and its newest dump, if
/// it has them, and the files of `refused` as they are.
void print_restore_choices(
    const BackupSession& session,
    const std::vector<ResticSnapshot>& all,
    const model::VolumeBackup& refused
);

/// Returns the command that restores each history, on lines that each begin with a line break.
std::string describe_database_histories(
    const BackupSession& session, const std::vector<DatabaseHistory>& histories
);

}  // namespace nl::backup
