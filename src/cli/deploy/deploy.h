#pragma once
// `deploy` finds or generates a directory's job file, builds its images, plans the release,
// registers the job, monitors the rollout and prints the URL.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// `directory` is canonical. Returns the exit code.
Result<int> deploy_directory(Context& context, Api& api, const std::string& directory);

}  // namespace nl::cli
