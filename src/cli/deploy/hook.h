#pragma once
// `deploy -hook`: the script with which a bare git repository deploys what is pushed to it.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// It reaches the cluster as this command does. Errors: no bare repository; a hook of somebody
/// else's is there.
Result<void> write_hook(const Context& context, const std::string& repository);

}  // namespace nl::cli
