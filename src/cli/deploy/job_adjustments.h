#pragma once
// Writes into a job what `deploy` has decided beyond the job file, and reads it back.

#include "cli/context.h"
#include "model/job/job.h"
#include "release/plan.h"

namespace nl::cli {

release::Adjustments read_adjustments(Doc job);
Value with_adjustments(Value job, const release::Adjustments& adjustments);

/// Returns the value of release::CarryFacts::scaled_groups.
Result<std::set<std::string>> find_scaled_groups(Api& api, const model::Job& registered);
void set_counts(Value& job, const Map<std::int64_t>& counts);
/// A job file that now spells out a scaled count need not make a new version, so a scaling event
/// records that the count is now its own.
Result<void> record_taken_over_counts(
    Api& api, const std::string& job, const std::set<std::string>& groups
);

/// Returns the element of `list` that has this Name, or null.
Doc find_by_name(Doc list, const std::string& name);

}  // namespace nl::cli
