#pragma once
// Keeps the inputs that a job's versions name (model/runs/stored_inputs.h). Internal to state.

#include "state/apply/applying.h"

namespace nl::state {

/// Stores `given`, which may be null. Errors: the job names inputs that are neither these nor
/// stored.
Result<void> store_inputs(Applying& a, const model::Job& job, Box<model::StoredInputs> given);
/// Deletes the job's inputs that none of its versions names. Returns true if there were any.
bool prune_inputs(Applying& a, std::string_view ns, std::string_view job_id);

}  // namespace nl::state
