#pragma once

#include "cli/requests/json.h"
#include "model/runs/submission.h"

namespace nl::cli {

/// For commands that handle any job as JSON. `job` may also be an entry of the job list, which has
/// the meta but no groups.
model::Submission read_submission(Doc job);

}  // namespace nl::cli
