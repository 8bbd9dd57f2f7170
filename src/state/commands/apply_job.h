#pragma once
// Applies commands that register jobs and takes them apart on the way: a job goes from the log into
// the state without a copy. Internal to state.

#include "state/apply/applying.h"
#include "state/commands/job.h"

namespace nl::state::commands {

Result<void> apply(Applying& a, JobRegister&& command);
Result<void> apply(Applying& a, JobBatchRegister&& command);

}  // namespace nl::state::commands
