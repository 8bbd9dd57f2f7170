#pragma once
// Deletes value sets (model/version_values.h) with their versions. Internal to state.

#include "state/apply/applying.h"

#include <string>

namespace nl::state {

/// Deletes the job's value sets that none of its stored versions names.
void prune_value_sets(Applying& a, const std::string& ns, const std::string& job);

}  // namespace nl::state
