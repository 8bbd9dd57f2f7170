#pragma once
// Writes into a job what `deploy` has decided beyond the job file, and reads it back.

#include "cli/context.h"
#include "release/plan.h"

namespace nl::cli {

release::Adjustments read_adjustments(Doc job);
Value with_adjustments(Value job, const release::Adjustments& adjustments);

/// Gives each group without a count the one that `registered` was scaled to, unless that is zero.
/// Returns the groups whose file now spells out the scaled count.
Result<std::set<std::string>> keep_scaled_counts(
    Api& api, Value& job, Doc registered, bool is_compose
);
/// Such a file need not make a new version, so a scaling event records that the count is now its
/// own.
Result<void> record_taken_over_counts(
    Api& api, const std::string& job, const std::set<std::string>& groups
);

/// Returns the element of `list` that has this Name, or null.
Doc find_by_name(Doc list, const std::string& name);

}  // namespace nl::cli
