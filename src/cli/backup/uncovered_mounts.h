#pragma once
// Shows the mounts that cluster backups do not cover. `status` is from GET /v1/cluster/backup.

#include "cli/context.h"

namespace nl::cli {

/// Returns a description of each mount, followed by its remedy.
std::vector<std::string> describe_uncovered_mounts(Doc status);

/// Prints them below `heading`, if there are any.
void print_uncovered_mounts(
    const Context& context,
    Doc status,
    std::string_view heading = "These writable mounts are not backed up:"
);

}  // namespace nl::cli
