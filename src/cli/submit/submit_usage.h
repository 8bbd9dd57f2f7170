#pragma once
// Checks the flags and the command of `job submit`, before anything is read or sent.

#include "cli/context.h"

#include <initializer_list>
#include <string>

namespace nl::cli {

/// Returns the first of these flags that was given, or "".
std::string first_given_flag(const Context& context, std::initializer_list<const char*> flags);

/// Returns why the flags and the command do not fit together, or "".
std::string submit_usage_problem(const Context& context);

/// Returns true if the command ends with -dry-run, and the user answers that it is meant for `job
/// submit`. The program may own that flag, so without a terminal it only warns.
bool means_late_dry_run(const Context& context);

/// Examines GNU parallel's syntax, which means nothing here unless the command runs that program,
/// and the placeholders that need -here. One in a path of an array is an error, because all items
/// would share that file. Others get a warning.
Result<void> check_other_placeholders(const Context& context);

}  // namespace nl::cli
