#pragma once
// Sets up what the agent does about its own bugs (docs/development/crashes.md).

#include "base/error.h"

#include <string>

namespace nl::agent {

/// Records crashes in `data_dir`, reports contained failures in the log and in a metric, and
/// enables the fault that NOMAD_LITE_INJECT_FAULT names. Call this before the agent's threads
/// start.
Result<void> set_up_crash_handling(const std::string& data_dir);

}  // namespace nl::agent
