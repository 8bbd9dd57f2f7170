#pragma once
// `job logs -raw` prints the bytes that the items of a batch job wrote, in the order of its inputs.
// `job logs -item` does the same for single inputs.

#include "cli/context.h"
#include "cli/everyday/services.h"

#include <string>
#include <vector>

namespace nl::cli {

/// `services` is empty for all items. Returns 1 if any output is missing. With -raw, that includes
/// the standard output of an item that is unfinished or has failed. It prints the rest anyway.
Result<int> print_raw_logs(
    const Context& context, Api& api, const std::string& id, const std::vector<JobService>& services
);

/// For `job logs -failed`: prints the end of each failed item's file of -stderr, if this user may
/// read it. The logs only name that file.
Result<void> print_error_files(const Context& context, Api& api, const std::string& id);

}  // namespace nl::cli
