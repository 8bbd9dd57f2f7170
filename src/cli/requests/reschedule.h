#pragma once
// Ends the reschedule delay of failed allocations.

#include "cli/requests/api.h"

#include <set>
#include <string>

namespace nl::cli {

/// Has the servers replace these failed allocations of the job now. Servers up to release 0.4.0
/// replace all its failed ones.
inline Result<Value> reschedule_now(
    Api& api, const std::string& job, const std::set<std::string>& allocs
) {
    const Value::Map options{
        {"ForceReschedule", true}, {"AllocIDs", Value::List(allocs.begin(), allocs.end())}
    };
    return api.put(
        {"job", job, "evaluate"}, {}, Value::Map{{"JobID", job}, {"EvalOptions", options}}
    );
}

}  // namespace nl::cli
