#pragma once
// Recognizes tasks that have crashed since a restart started them.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Compares an allocation from before its restart with the same one now. Returns a description of
/// a task that has started again and then exited with an error, or "".
std::string crash_since_restart(Doc before, Doc now);

}  // namespace nl::cli
