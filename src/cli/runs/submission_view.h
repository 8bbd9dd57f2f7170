#pragma once
// The sections of `job status` about a job of `job submit`.

#include "cli/context.h"

namespace nl::cli {

/// Prints the job's command, its directory and its running inputs. Other jobs print nothing.
void show_submission(const Context& context, Api& api, Doc job);

}  // namespace nl::cli
