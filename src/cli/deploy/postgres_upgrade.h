#pragma once
// Keeps `deploy` from replacing a PostgreSQL with a major version that cannot read its data.

#include "cli/context.h"

namespace nl::cli {

/// The flag of `deploy` that skips the check, for an image that upgrades its own data.
inline constexpr const char* kUpgradePostgresFlag = "upgrade-postgres";

/// Fails, with the steps of an upgrade, if a task of `job` would find another major version's data
/// in its volume, or would serve others from an empty directory next to its data. `registered` is
/// the job that runs now, or null. A node that cannot be asked lets the job pass.
Result<void> check_postgres_versions(const Context& context, Api& api, Doc job, Doc registered);

}  // namespace nl::cli
