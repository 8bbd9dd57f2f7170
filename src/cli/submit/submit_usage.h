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

/// Without -here, only {} is replaced.
void warn_of_other_placeholders(const Context& context);
/// GNU parallel's syntax means nothing here, unless the command itself runs that program.
void warn_of_parallel_syntax(const Context& context);

}  // namespace nl::cli
