#pragma once
// What is known of a workflow's run, put together from its rows, its job and its allocations.
// Internal to api.

#include "api/context.h"
#include "model/answers/run_answers.h"
#include "model/job/job.h"
#include "model/runs/run.h"

namespace nl::api {

/// The run and its steps. `job` is the version that it carries out, null if that is forgotten.
model::RunInfo run_info(const Context& context, const model::Run& run, const model::Job* job);
/// The same of a workflow that has no run: of a template, or before its first.
model::RunInfo planned_run(const model::Job& job);

/// Without the steps: what events tell.
model::RunInfo run_head(const model::Run& run);

/// 0, 1 or 3; none while it goes on.
std::optional<std::int64_t> exit_code_of(model::RunState state);

}  // namespace nl::api
