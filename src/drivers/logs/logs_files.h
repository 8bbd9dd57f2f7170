#pragma once
// The files that tasks' output lies in: <task>.stdout.0, .1 and so on (and .stderr), as rotation
// leaves them. Names that are none of a task's are passed over: tasks may write into the folder.

#include "base/time.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

struct LogFile {
    /// "web.stdout"
    std::string stream;
    std::int64_t number{};
    std::int64_t size{};
    WallTime changed;
};

/// Regular files of these tasks in an open directory, by stream and number.
std::vector<LogFile> log_files(int directory, const std::vector<std::string>& tasks);

}  // namespace nl::drivers
