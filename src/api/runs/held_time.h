#pragma once
// The core hours and GPU hours of a run, which count what it has held and not what it has used.

#include "api/context.h"
#include "model/answers/overview.h"
#include "state/queries/items.h"

namespace nl::api {

/// Adds every attempt of the version's items to the run, including those that are still running.
void add_held_time(const Context& context, const state::VersionOfJob& version, model::JobRun& run);

/// Returns the zero time if no task has started.
WallTime first_task_start(const state::AllocView& alloc);

}  // namespace nl::api
