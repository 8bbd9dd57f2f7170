#pragma once

#include "cli/context.h"

namespace nl::cli {

/// Waits for the jobs of the databases that a finished operation has restored without a check,
/// because only their start shows whether the restore has worked. Fails if one does not start.
Result<void> await_unchecked_databases(const Context& context, Doc operation);

}  // namespace nl::cli
