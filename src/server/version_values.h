#pragma once
// Finds the value set through which a job's variable is read (release/version_values.h).

#include "state/snapshot.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::server {

/// Returns "nomad/jobs/JOB".
std::string job_variable_path(std::string_view job);

/// Returns the ID of the job whose variable and value sets `job` uses: its parent's, or its own.
const std::string& values_owner(const model::Job& job);

/// Returns the variable of the set that this version names; null if it has none.
const state::VariableRow* value_set_of(const state::Snapshot& snapshot, const model::Job& version);

/// Returns the set through which a task of `reader` sees `variable`; null if it sees the variable
/// as it is stored. Other jobs get the set of the owner's current version, and so does the API, for
/// which `reader` is null.
const state::VariableRow* value_set_for_reader(
    const state::Snapshot& snapshot, const state::VariableRow& variable, const model::Job* reader
);

using OpenItems = std::function<Result<StringMap>(const state::VariableRow&)>;

/// `items` are those of `variable`, and `set` may be null. Errors: those of `open`.
Result<StringMap> items_through_set(
    const state::VariableRow& variable,
    StringMap items,
    const state::VariableRow* set,
    const OpenItems& open
);

}  // namespace nl::server
