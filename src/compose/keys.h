#pragma once
// Classifies the keys of compose files as converted, unsupported or unknown.

#include "compose/draft.h"
#include "compose/services/order.h"

#include <vector>

namespace nl::compose {

/// Rejects a service that Compose would cut off from other machines. Errors: InvalidArgument.
Result<void> check_external_access(const Draft& draft, const Node& service);

/// Adds notes for the unsupported and unknown keys at the top level and in the services that run.
/// Errors: InvalidArgument, for one that would start work.
Result<void> check_keys(Draft& draft, const std::vector<Step>& steps);

}  // namespace nl::compose
