#pragma once
// What the commands of volumes use of backups: the block `backup` of a specification, and the lines
// of `volume status`.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// The block among a specification's keys as the API takes it; null if there is none. Errors:
/// worded for the user.
Result<Value> read_backup_block(const Value::Map& specification);

/// Gives the schedule to a volume that was just made, and says so. Does nothing for a null `plan`.
/// `volume` is the API's object, of which ID and Namespace count.
Result<void> schedule_new_volume(
    Context& context, Api& api, const char* type, Doc volume, const Value& plan
);

/// The section "Backups" of a volume; nothing if it has neither backups nor a schedule, or the
/// servers do not tell.
void show_volume_backups(const Context& context, Api& api, const char* type, Doc volume);

/// For a name that is no dynamic or CSI volume's: the backups of the static volume. False if there
/// is none with backups.
bool show_static_volume_backups(const Context& context, Api& api, const std::string& name);

}  // namespace nl::cli
