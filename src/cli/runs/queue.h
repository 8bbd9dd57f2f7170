#pragma once
// What the job commands share with the commands of the queue.

#include "cli/context.h"
#include "cli/requests/lookup.h"

#include <cstddef>
#include <functional>
#include <string>

namespace nl::cli {

/// Returns true if the entry of the job list is for a parameterized or periodic job.
bool is_parent_job(Doc stub);

/// Prints the job's position in the queue and what it waits for. Prints nothing if it is not there.
void show_queue_position(Context& context, Api& api, const std::string& job_id);

/// Removes all but the first 100 of the entries that are waiting, and says so on standard error.
/// `flag` is the option that shows them all.
Value::List without_long_backlog(
    const Context& context,
    Value::List entries,
    const std::function<bool(Doc)>& is_waiting,
    const char* flag
);

/// Pauses or resumes the items of a batch job that is not a workflow.
Result<int> pause_array(Context& context, Api& api, const std::string& job, bool ends);

// Each changes all children of the parent, and reports the result.
Result<int> pause_children(Context& context, Api& api, const std::string& parent, bool ends);
Result<int> stop_children(Context& context, Api& api, const std::string& parent);
Result<int> retry_children(Context& context, Api& api, const std::string& parent);

}  // namespace nl::cli
