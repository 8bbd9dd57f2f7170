#pragma once
// Following what a change sets in motion: the evaluation, the allocations it makes, and the
// deployment, each change one line with its time. Polls quickly at first, then once a second.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// 0: done, or deployed with success; 1: an error, or the deployment ended in another way; 2: not
/// everything could be placed and no deployment goes on.
Result<int> monitor_evaluation(Context& context, Api& api, const std::string& evaluation_id);

/// 0 when the deployment ends as successful, else 1. Each look begins with a line of `prefix`, and
/// waits so long for a change.
Result<int> monitor_deployment(
    Context& context,
    Api& api,
    const std::string& deployment_id,
    std::string_view prefix,
    Duration wait = seconds(2)
);

/// Where a job waits for a place, names the command that says why, on standard error.
void point_to_explanation(const Context& context, std::string_view job);

}  // namespace nl::cli
