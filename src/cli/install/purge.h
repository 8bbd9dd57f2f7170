#pragma once
// `uninstall -purge`: deleting the data that the installed agent has kept.

#include "cli/install/machine.h"

namespace nl::cli {

/// Errors: tasks of this node still run, with what to do.
Result<void> check_no_tasks(const Machine& machine);
/// After the service was stopped. Errors: an agent still uses the data, or something is mounted in
/// it that cannot be taken away; then nothing is deleted.
Result<void> purge_data(const Machine& machine);

}  // namespace nl::cli
