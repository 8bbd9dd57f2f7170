#pragma once
// What ran of late, as one strip for each job. Internal to api.

#include "api/context.h"
#include "model/answers/cluster_overview.h"

#include <string_view>
#include <vector>

namespace nl::api {

/// Of the runs that were launched or have ended since then, or go on. Jobs with failures first,
/// then those that ran last.
std::vector<model::RunStrip> run_strips(
    const Context& context, std::string_view ns, WallTime since
);

}  // namespace nl::api
