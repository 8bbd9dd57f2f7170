#pragma once
// Writes into a job what `deploy` has decided beyond the job file, and reads it back.

#include "cli/context.h"
#include "release/plan.h"

namespace nl::cli {

release::Adjustments read_adjustments(Doc job);
Value with_adjustments(Value job, const release::Adjustments& adjustments);

/// Gives each group without a count the one that `registered` was scaled to, unless that is zero.
Result<void> keep_scaled_counts(Api& api, Value& job, Doc registered);

/// Returns the element of `list` that has this Name, or null.
Doc find_by_name(Doc list, const std::string& name);

}  // namespace nl::cli
