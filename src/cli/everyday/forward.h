#pragma once
// Lets an everyday command run the command of which it is a short form.

#include "cli/context.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

/// Returns the values of a flag that the user has given, in a form that the flag accepts.
std::vector<std::string> given_values(const Context& context, const FlagSpec& flag);

/// Returns the flags of the command `path`, which must be registered already.
std::vector<FlagSpec> flags_of_command(const Registry& registry, std::string_view path);

/// Returns the flags that select the namespace and region that `api` uses now.
std::vector<std::string> scope_flags(const Api& api);

/// Returns the command `path` with those of this command's flags that it has too, then `flags`, and
/// then `arguments`. `environment` is as in Context::routed.
Result<Context> forwarded(
    const Context& context,
    std::string_view path,
    const std::vector<std::string>& flags,
    const std::vector<std::string>& arguments,
    const Environment* environment = nullptr
);

/// Runs that command, after checking the number of its arguments.
Result<int> run_forwarded(
    const Context& context,
    std::string_view path,
    const std::vector<std::string>& flags,
    const std::vector<std::string>& arguments
);

}  // namespace nl::cli
