#pragma once
// Reads what a version of a job has, for release/losses.h.

#include "cli/context.h"
#include "cli/deploy/compose_project.h"
#include "release/losses.h"

#include <optional>

namespace nl::cli {

/// Lists the services of `project`, or the job's groups if that is null. `items` are those of the
/// job's variable; nothing if the token cannot read it.
release::Inventory take_inventory(
    Doc job, const ComposeProject* project, const std::optional<StringMap>& items
);

}  // namespace nl::cli
