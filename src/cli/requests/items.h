#pragma once
// Reads the items, the inputs and the logs of batch jobs, which may be too many for one response.

#include "cli/requests/api.h"
#include "model/answers/item_responses.h"

#include <functional>
#include <map>
#include <string>

namespace nl::cli {

/// Calls `use` for each page of the job's items.
Result<void> visit_item_pages(
    Api& api,
    const std::string& job,
    const Query& query,
    const std::function<void(model::JobItems)>& use
);
/// Returns the first page, with the items of all.
Result<model::JobItems> read_items(Api& api, const std::string& job, const Query& query = {});

/// Returns the job with a list in place of the name of its stored inputs, if it has those.
Result<Value> with_listed_inputs(Api& api, Value job);
/// If the job lists more inputs than it may, names them instead, and adds them to its registration.
Result<void> move_large_inputs(Value& job, Value::Map& registration);

/// Returns the bytes that the job's log route sends for this query, by allocation ID.
Result<std::map<std::string, std::string>> read_job_logs(
    Api& api, const std::string& job, const Query& query
);

}  // namespace nl::cli
