#pragma once
// The sections of `job status` about a job of `job submit`.

#include "cli/context.h"

namespace nl::cli {

/// Returns the command of a submitted job as its user would type it, with its placeholders.
std::string submitted_command(Doc job);

/// Prints the job's command, its directory and its running inputs. Other jobs print nothing.
void show_submission(const Context& context, Api& api, Doc job);

/// Gives the submitted jobs in a list the field "Result", which says how each has ended.
void add_submission_results(Api& api, Value::List& jobs);

}  // namespace nl::cli
