#pragma once
// A job's inputs are read when it is submitted. This says when that may surprise its user.

#include "cli/context.h"

namespace nl::cli {

/// Warns if -each or -upload reads files that a job of -after or -after-any may still write.
void warn_of_early_inputs(Context& context);

}  // namespace nl::cli
