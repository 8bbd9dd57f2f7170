#pragma once
// Reads the last error line (client/task/error_line.h) from tasks' log files. Blocks for the read
// of a few pages that were just written; any thread. "" where there is none or it cannot be read.

#include "base/uuid.h"

#include <string>

namespace nl::drivers {

/// Of a task that has just failed. `root` holds the directories of allocations.
std::string last_error_of_task(const std::string& root, const Uuid& alloc, const std::string& task);

/// Of any task of an allocation that runs.
std::string last_error_of_alloc(const std::string& root, const Uuid& alloc);

}  // namespace nl::drivers
