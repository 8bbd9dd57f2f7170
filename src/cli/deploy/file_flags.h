#pragma once
// The flags of `deploy` that only say what is written into a new job file.

#include "cli/context.h"
#include "cli/deploy/words.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Those that were given, without their dash.
std::vector<std::string> given_file_flags(const Context& context);

/// Refuses one that asks for something else than the file says, with the line to change. So the
/// command that wrote the file can be repeated. `job` is what the file holds, `dockerfile` the text
/// of the folder's.
Result<void> check_file_flags(
    const Context& context, const JobFile& file, Doc job, std::string_view dockerfile
);

}  // namespace nl::cli
