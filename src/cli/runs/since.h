#pragma once
// The flag -since of `job logs` and `job runs`.

#include "cli/context.h"

namespace nl::cli {

/// Returns the time that the flag names, as an age such as 30m or 7d, or as a date.
Result<WallTime> parse_since_flag(const Context& context);

}  // namespace nl::cli
