#pragma once
// Remembers which directory is the cluster's store, and which machines see another one in its
// place. The machines do the comparison (agent/backups/store_mark.h).

#include "api/backups/backup_records.h"
#include "api/backups/task_facts.h"
#include "server/verdicts/condition.h"

#include <optional>

namespace nl::api {

/// Stands for the leader where a node's ID is expected.
inline constexpr const char* kLeaderObserver = "leader";

/// Returns an empty identity unless the store is a directory. `repository` is the one that the
/// caller will use, if any. A caller that asks every few seconds sets `is_frequent`, and learns of
/// the backups in other repositories only until the store has a mark. Errors: Unavailable.
Result<StoreIdentity> store_identity(
    const Context& context, const std::string& repository = "", bool is_frequent = true
);

/// Records what the node `observer` has found, unless that is known or outdated, and calls `then`.
Outcome record_store_observation(
    const std::string& observer,
    const StoreObservation& seen,
    const Context& context,
    AfterBackupWrite then
);

/// Why the recorded backups may not be there.
struct StoreProblem {
    /// Empty if no problem is known.
    std::string text{};
    /// True if the store is certainly not there.
    bool is_absent{};
    /// The store_version() that it applies to.
    std::int64_t store{};
    NL_FIELDS(StoreProblem, (1, text), (2, is_absent), (3, store))
};

StoreProblem store_problem(const Context& context);
/// Returns only what the leader's last access to the store has shown.
StoreProblem listing_problem(const Context& context);
/// Returns the write that records how the leader's listing of the store has ended, or nullopt if
/// that is known.
std::optional<Outcome> record_listing_problem(const StoreProblem& problem, const Context& context);

/// Returns a condition while a machine finds a directory that is not the store.
std::optional<server::Condition> wrong_store_condition(const Context& context);

}  // namespace nl::api
