#pragma once
// The commands that a restore offers when it refuses a backup.

#include "backup/backup_session.h"

namespace nl::backup {

/// Prints the commands that restore the volume's newest consistent backup, if it has one, and the
/// files of `refused` as they are.
void print_restore_choices(
    const BackupSession& session,
    const std::vector<ResticSnapshot>& all,
    const model::VolumeBackup& refused
);

}  // namespace nl::backup
