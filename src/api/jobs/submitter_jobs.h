#pragma once
// The registration of jobs that run as their submitter.

#include "api/context.h"
#include "api/outcome.h"
#include "model/runs/stored_inputs.h"
#include "state/rows.h"

#include <functional>
#include <optional>

namespace nl::api {

/// Errors: PermissionDenied with ACLs for anyone but a member.
Result<void> check_may_submit_here(const Context& context);

/// A member's namespace takes only such jobs, and only from its owner. With ACLs, no other
/// namespace takes them. Other jobs pass.
Result<void> check_submitter_job(const model::Job& job, const Context& context);

/// Creates a member's namespace or waits for the root key, and then calls `retry`. Returns nothing
/// if the job needs neither.
std::optional<Outcome> prepare_submitter_job(
    const model::Job& job, const Context& context, std::function<Outcome(const Context&)> retry
);

/// Encrypts the environment of a new job, which is in base64. Call prepare_submitter_job first.
Result<state::VariableRow> seal_environment(
    const model::Job& job, const std::string& environment, const Context& context
);

/// Checks that the job can be submitted on hold, and makes it a workflow if it is none.
Result<void> prepare_hold(model::Job& job, const Context& context);

/// Lets `job` continue the work of the submitted array that it resumes, which may be null.
Result<void> keep_array_results(model::Job& job, const model::Job* resumed);

/// Removes the default reservation of disk from a new job that runs as its submitter. Its items
/// write to the user's directory, and a node with a full disk takes no work anyway.
void drop_default_disk(model::Job& job);

/// Checks that `given`, which may be null, are the stored inputs that the job names.
Result<void> check_named_inputs(
    const model::Job& job, const model::StoredInputs* given, const Context& context
);

}  // namespace nl::api
