#pragma once
// Backup support for the volume commands: the `backup` block of a volume specification, and the
// backup section of `volume status`.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Returns the command that saves the one key to keep, which depends on whether the cluster itself
/// is backed up.
const char* key_export_command(Api& api);

/// Schedules cluster backups if the cluster has just got its first store, and otherwise names the
/// command if they are not scheduled.
void offer_cluster_backups(const Context& context, Api& api, bool is_first_store);

/// Converts the specification's `backup` block to API format; returns null if there is none. Error
/// messages are ready to print.
Result<Value> read_backup_block(const Value::Map& specification);

/// Sets the backup schedule of a new volume and prints a confirmation. Does nothing if `plan` is
/// null. Uses only the ID and Namespace fields of `volume`.
Result<void> schedule_new_volume(
    Context& context, Api& api, const char* type, Doc volume, const Value& plan
);

/// Prints the "Backups" section of a volume. Prints nothing if the volume has neither backups nor a
/// schedule, or if the query fails.
void show_volume_backups(const Context& context, Api& api, const char* type, Doc volume);

/// Prints the backups of the static host volume `name`. Returns false if no such volume has
/// backups.
bool show_static_volume_backups(const Context& context, Api& api, const std::string& name);

/// add_backup_commands() calls this.
void add_store_verify_command(Registry& registry);

}  // namespace nl::cli
