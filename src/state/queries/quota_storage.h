#pragma once
// Storage quotas for variables and dynamic host volumes. The API checks them before it proposes a
// write, and the command checks again on apply, so concurrent writes cannot exceed a limit
// together.

#include "state/snapshot.h"
#include "state/uses.h"

#include <string_view>

namespace nl::state {

/// Returns the storage used by all namespaces under the quota.
HeldStorage held_storage(const Tables& tables, std::string_view quota);

/// Checks that the namespace's quota allows `more` storage in the region. Errors:
/// ResourceExhausted, with the quota, its limit and the usage.
Result<void> check_storage(
    const Tables& tables, std::string_view ns, std::string_view region, const HeldStorage& more
);

/// Like check_storage(), for a command being applied in the local region. Always succeeds below
/// kStorageQuotaLevel (state/apply/applied_level.h), so that all servers get the same result.
Result<void> check_applied_storage(
    const Tables& tables, std::string_view ns, const HeldStorage& more
);

}  // namespace nl::state
