#pragma once
// Warns of an update that leaves a sticky disk behind.

#include "model/job/job.h"

#include <string>
#include <vector>

namespace nl::api {

/// Returns one warning for each group of `old` that has a sticky disk and that `job` lacks. `old`
/// may be null.
std::vector<std::string> sticky_disk_warnings(const model::Job& job, const model::Job* old);

}  // namespace nl::api
