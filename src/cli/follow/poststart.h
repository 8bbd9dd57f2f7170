#pragma once

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Warns of the poststart tasks of a healthy version that have failed and not succeeded since. As
/// in Nomad, they have no part in its health.
void warn_of_failing_poststart_tasks(
    const Context& context, Api& api, const std::string& job, Doc allocs
);

}  // namespace nl::cli
