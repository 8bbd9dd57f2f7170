#pragma once
// Converts the API's JSON to the observations that src/outcome judges.

#include "cli/context.h"
#include "outcome/observations.h"

namespace nl::cli {

/// Takes an allocation, or its entry in a list.
outcome::Allocation observe_allocation(Doc alloc);
outcome::Allocations observe_allocations(Doc list);
/// Takes a group of a job.
outcome::HealthRule observe_health_rule(Doc group);

}  // namespace nl::cli
