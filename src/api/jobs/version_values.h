#pragma once
// Gives a job version its value set (release/version_values.h) when it is registered or reverted.

#include "api/routes.h"
#include "state/rows.h"

namespace nl::api {

/// Makes a job keep the set of the `old` version, which may be null, even if it names another one.
void inherit_value_set(model::Job& job, const model::Job* old, const Context& context);

/// Makes `job` name a set with `values`, and returns the set if it is new. Does nothing if there
/// are no values, or the job cannot have any. Errors: PermissionDenied, unless the caller may make
/// the same change to the job's variable; InvalidArgument; Unavailable without the root key.
Result<Box<state::VariableRow>> attach_value_set(
    model::Job& job, const model::Job* old, const StringMap& values, const Context& context
);

/// `job` is a copy of an earlier version. It keeps its own set only if `restores_values` is set.
void choose_reverted_values(
    model::Job& job, const model::Job& current, bool restores_values, const Context& context
);

/// Gives the reverted `job` a set in which the values that look secret are those of `current`, and
/// returns it if any differ. Errors: Unavailable without the root key.
Result<Box<state::VariableRow>> keep_current_secrets(
    model::Job& job, const model::Job& current, const Context& context
);

/// Handles GET /v1/job/ID/value-changes.
Outcome value_changes(const Request& request, const PathValues& path, const Context& context);

}  // namespace nl::api
