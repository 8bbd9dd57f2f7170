#pragma once
// Tells the user of a command that has changed nothing that the job is down.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Prints a warning and returns true if a group of a service has no healthy instance. It returns
/// false if that cannot be read, so only the output may depend on it.
bool warn_if_job_is_down(
    const Context& context, Api& api, const std::string& id, const std::string& namespace_
);

}  // namespace nl::cli
