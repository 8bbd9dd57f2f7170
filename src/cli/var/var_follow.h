#pragma once
// Follows the effect of a changed variable on the job that it belongs to.

#include "cli/context.h"

#include <cstdint>
#include <string>

namespace nl::cli {

/// Waits while allocations are replaced because the variable at `path` changed at `index`, unless
/// -detach is set. Returns at once for a job that does not start successors first, and if the
/// caller may not read the job. Errors: the new value made an allocation fail.
Result<int> follow_variable_change(
    Context& context, Api& api, const std::string& path, std::int64_t index
);

}  // namespace nl::cli
