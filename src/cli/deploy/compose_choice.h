#pragma once
// Chooses between a directory's Dockerfile and a Compose file that builds it, when the directory
// has no job file that records the choice.

#include "cli/context.h"
#include "detect/application.h"

#include <string>

namespace nl::cli {

/// Returns false for a job file that `deploy` has generated for something else than a Compose
/// project. A file of unknown origin may describe one.
bool may_be_compose_job_file(const std::string& text);

/// Sets `options.compose` if the registered job or the user's answer says so. Fails if nobody
/// answers.
Result<void> choose_compose_or_dockerfile(
    const Context& context, Api& api, const std::string& directory, detect::DeployOptions& options
);

}  // namespace nl::cli
