#pragma once
// What quotas say of storage: the sizes of variables and of dynamic host volumes. The API asks
// before it proposes a write, and the command that writes asks once more when it is applied, so
// that writes under way at the same moment cannot pass a limit together.

#include "state/snapshot.h"
#include "state/uses.h"

#include <string_view>

namespace nl::state {

/// What all namespaces under the quota take.
HeldStorage held_storage(const Tables& tables, std::string_view quota);

/// Whether the namespace's quota has room in the region for so much more. Errors:
/// ResourceExhausted, naming the quota, its limit and what is taken.
Result<void> check_storage(
    const Tables& tables, std::string_view ns, std::string_view region, const HeldStorage& more
);

/// The same for a command that is being applied, in the cluster's own region. Always true until all
/// servers do this (state/features.h): they must come to the same answer.
Result<void> check_applied_storage(
    const Tables& tables, std::string_view ns, const HeldStorage& more
);

}  // namespace nl::state
