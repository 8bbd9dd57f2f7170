#pragma once
// Follows the effect of a changed variable on the jobs that read it.

#include "cli/context.h"

#include <cstdint>
#include <string>

namespace nl::cli {

/// Waits while allocations are replaced because the variable at `path` changed at `index`, unless
/// -detach is set. Returns at once for a job without change_mode "rollout", and if the caller
/// may not read the job. Errors: the new value made an allocation fail, or did not reach one.
Result<int> follow_variable_change(
    Context& context, Api& api, const std::string& path, std::int64_t index
);

}  // namespace nl::cli
