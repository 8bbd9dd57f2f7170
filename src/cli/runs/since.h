#pragma once
// The flags that name a time.

#include "cli/context.h"

namespace nl::cli {

/// Returns the time that the flag names, as an age such as 30m or 7d, or as a date.
Result<WallTime> parse_since_flag(const Context& context);
/// The same for a flag whose duration lies in the future.
Result<WallTime> parse_until_flag(const Context& context, std::string_view flag = "until");

}  // namespace nl::cli
