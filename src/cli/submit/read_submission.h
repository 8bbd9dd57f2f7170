#pragma once

#include "cli/requests/json.h"
#include "model/runs/submission.h"

namespace nl::cli {

/// For commands that handle any job as JSON. `job` may also be an entry of the job list, which has
/// the meta but no groups.
model::Submission read_submission(Doc job);

/// Returns the job's input that a user means. A path may be spelled differently, and a row may be
/// named by its first value if no other row has it. Anything else is returned as it is.
std::string full_input(Doc job, const std::string& typed);

/// Returns true if full_input() finds one of the job's inputs.
bool names_input(Doc job, const std::string& typed);

}  // namespace nl::cli
