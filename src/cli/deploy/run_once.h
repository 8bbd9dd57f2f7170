#pragma once
// Runs one command with a task's image, environment, secrets and volumes, as a batch job that is a
// child of the task's job. It serves `job run-once` and the release command of `deploy`.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Runs the release command of `job`, which need not be registered yet, and prints its output to
/// standard error. Does nothing if the job has no such command. The command reads `values`,
/// which are those of the new version, unless they are empty.
Result<void> run_release_command(
    const Context& context, Api& api, Doc job, const StringMap& values
);

}  // namespace nl::cli
