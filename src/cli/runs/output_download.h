#pragma once

#include "cli/requests/api.h"

#include <functional>
#include <string>

namespace nl::cli {

/// Returns the query that selects `file`, an entry of the list of a job's outputs.
Query query_of_output(Doc file);

/// Downloads `file` to the path `to`. That path has either its old content or the whole file, never
/// a part of it. `prepare` gets the path of the complete file just before that replaces `to`.
Result<void> download_output(
    Api& api,
    const std::string& job,
    Doc file,
    const std::string& to,
    const std::function<Result<void>(const std::string&)>& prepare = {}
);

}  // namespace nl::cli
