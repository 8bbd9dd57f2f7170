#pragma once
// Asks the nodes for the facts of release/data_rules.h. Nothing here changes the cluster, and a
// node that cannot be asked contributes nothing.

#include "cli/context.h"
#include "release/data_rules.h"

#include <optional>

namespace nl::cli {

/// The flag of `deploy` for an image that upgrades the data of PostgreSQL by itself.
inline constexpr const char* kUpgradePostgresFlag = "upgrade-postgres";

/// Returns a parsed job as the servers would store it.
Result<model::Job> typed_job(const Value& parsed);
/// Does the same for a job from the API; nothing for null.
Result<std::optional<model::Job>> typed_registered_job(const Value& registered);

/// Covers the tasks whose image or data directory changes. `registered` may be null.
Result<std::vector<release::PostgresData>> find_postgres_data(
    const Context& context, Api& api, const model::Job& job, const model::Job* registered
);
Result<std::vector<release::WrittenImageVolume>> find_written_image_volumes(
    Api& api, const model::Job& registered
);
/// Returns those of release::volumes_of_both_versions() that have the files of a database server.
Result<std::set<std::string>> find_database_volumes(Api& api, const model::Job& job);

}  // namespace nl::cli
