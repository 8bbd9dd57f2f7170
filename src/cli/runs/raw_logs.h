#pragma once
// `job logs -raw` prints the bytes that the items of a batch job wrote, in the order of its inputs.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Returns 1 if any output is missing or unfinished. It prints the rest anyway.
Result<int> print_raw_logs(const Context& context, Api& api, const std::string& id);

}  // namespace nl::cli
