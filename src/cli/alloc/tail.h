#pragma once
// The last lines of something that can only be read from a number of bytes before its end.

#include "base/error.h"

#include <cstdint>
#include <functional>
#include <string>

namespace nl::cli {

/// What `-tail` shows where nothing else is said.
constexpr std::int64_t kTailLines = 10;

/// Reads so many bytes before the end, and more where lines are long, until `lines` whole lines are
/// there.
Result<std::string> read_last_lines(
    std::int64_t lines, const std::function<Result<std::string>(std::int64_t from_end)>& read
);

}  // namespace nl::cli
