#pragma once
// Formats the response of /v1/usage/gpus for `top`.

#include "cli/output/format.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns a title and one line for each card, or nothing if there are no cards.
std::vector<std::string> gpu_table(Doc cards, WallTime now);

}  // namespace nl::cli
