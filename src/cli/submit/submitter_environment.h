#pragma once
// What a submitted command gets from the user's shell, and what it does not.

#include "cli/context.h"

namespace nl::cli {

/// Returns the variables of the -env flags.
Result<StringMap> read_env_flags(const Context& context);
/// Warns of an active Python environment and of piped input. Reads no input, and does not wait.
void warn_of_ignored_environment(const Context& context, const StringMap& passed);
/// Fails if this command was given data on standard input, which the job would not get.
Result<void> check_no_unread_input(const Context& context);
/// Warns if the command is a script with #SBATCH lines.
void warn_of_slurm_directives(const Context& context);

/// Returns this process's variables, without those that describe a job or a login session.
StringMap current_environment(const Context& context);
/// Returns the variables and the script, if there is one, as the servers take them.
std::string encoded_environment(
    StringMap variables, const std::string& directory, const std::string& script
);

}  // namespace nl::cli
