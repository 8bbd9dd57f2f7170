#pragma once
// What a submitted command gets from the user's shell, and what it does not.

#include "cli/context.h"

namespace nl::cli {

/// Returns the variables of the -env flags.
Result<StringMap> read_env_flags(const Context& context);
/// Warns of an active Python environment and of piped input. Reads no input, and does not wait.
void warn_of_ignored_environment(const Context& context, const StringMap& passed);

/// Returns this process's variables and `added` for `-here`, as the servers take them.
std::string captured_environment(
    const Context& context, const StringMap& added, const std::string& directory
);

}  // namespace nl::cli
