#pragma once
// Describes runs from the records of their items, which outlast jobs and allocations. Internal to
// api.

#include "api/context.h"
#include "model/answers/overview.h"
#include "state/queries/items.h"

#include <functional>
#include <string_view>
#include <vector>

namespace nl::api {

/// Adds the outcome and the usage that the version's records hold to a run with a status.
void add_recorded_usage(
    const Context& context, const state::VersionOfJob& version, model::JobRun& run
);

/// Returns one record of each version that `is_wanted` accepts, the latest submission first.
std::vector<const model::ItemRecord*> recorded_versions(
    const Context& context, const std::function<bool(const model::ItemGroup&)>& is_wanted
);

/// Describes the version to which the group belongs from its records alone.
model::JobRun recorded_run(const Context& context, const model::ItemGroup& group);

/// Returns false if the caller is a member, and the job was created before the member's namespace.
/// Its records then belong to an earlier account with the same name.
bool may_see_records(const Context& context, std::string_view ns, Index job_create_index);

}  // namespace nl::api
