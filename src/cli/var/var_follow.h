#pragma once
// Follows the effect of a changed variable on the jobs that read it.

#include "cli/context.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>

namespace nl::cli {

struct VariableChange {
    std::string path;
    /// The variable's modify index.
    std::int64_t index{};
    /// Set if the command wrote nothing, because the variable got this value so long ago.
    std::optional<Duration> age{};
    /// Fails for a job that is down, and explains a return without waiting. `var put` does neither.
    bool is_strict{};
    WallTime written_at{};
    /// The items that the command names, and all that the variable has now. Empty for `var put`.
    std::set<std::string> named{};
    std::set<std::string> present{};
};

/// After a strict change, starts the instances that read it and wait for a reschedule. Then waits
/// while allocations are replaced because of the change, unless -detach is set. Returns at once for
/// a job without change_mode "rollout", and if the caller may not read the job. Errors: the value
/// made an allocation fail, or did not reach one.
Result<int> follow_variable_change(Context& context, Api& api, const VariableChange& change);

}  // namespace nl::cli
