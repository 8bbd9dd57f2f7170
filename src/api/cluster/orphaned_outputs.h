#pragma once
// The outputs in the shared store whose jobs are gone. Only a job's next run deletes its old
// outputs, so nothing else ever would.

#include "api/context.h"
#include "api/outcome.h"

namespace nl::api {

/// Returns the index at which the time after which such outputs expire was last set, or 0.
Index output_expiry_index(const state::Snapshot& state);
/// Deletes those that have expired.
Outcome expire_orphaned_outputs(const Context& context);

}  // namespace nl::api
