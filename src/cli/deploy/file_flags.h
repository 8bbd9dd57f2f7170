#pragma once
// The flags of `deploy` that are used only to generate the job file.

#include "cli/context.h"
#include "cli/deploy/deploy_output.h"
#include "detect/source_tree.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns the names of the job file flags that were set, without the dash.
std::vector<std::string> given_file_flags(const Context& context);

/// Rejects flags that conflict with the existing job file, naming the line to edit. Matching flags
/// are accepted so that the original command can be repeated. `job` is the parsed file, and
/// `dockerfile` is the Dockerfile's text.
Result<void> check_file_flags(
    const Context& context,
    const JobFile& file,
    Doc job,
    std::string_view dockerfile,
    const std::string& environment
);

/// Returns a warning for each command in the Procfile that an existing, generated job file does not
/// run.
std::vector<std::string> procfile_warnings(
    const JobFile& file, Doc job, const detect::SourceTree& tree
);

}  // namespace nl::cli
