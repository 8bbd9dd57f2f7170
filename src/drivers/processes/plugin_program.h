#pragma once
// Runs a plugin that is a program: told what to do by its arguments and environment, it answers
// with JSON on its standard output. Volumes and secrets have such plugins.

#include "base/error.h"
#include "base/time.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// Letters, digits, '-' and '_': never a path.
bool is_plugin_name(const std::string& name);

/// What it said, at most a megabyte. Blocks. Errors: Timeout, Unavailable (it cannot be run, or
/// ended with another code than 0).
Result<std::string> run_plugin(
    const std::string& program,
    std::vector<std::string> arguments,
    std::vector<std::string> env,
    Duration timeout
);

}  // namespace nl::drivers
