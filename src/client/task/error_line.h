#pragma once
// The line of a task's output that best says what went wrong. Pure.

#include <cstddef>
#include <string>
#include <string_view>

namespace nl::client {

/// Longer lines are cut.
inline constexpr std::size_t kErrorLineMax = 300;

/// Of the ends of the two streams, the last line that reads as an error, with stderr first; lines
/// of stack traces and those marked as less than an error do not. If there is none and the task
/// `has_failed`, the last line of stderr. Without colours and control characters; "" for none.
std::string last_error_line(std::string_view err, std::string_view out, bool has_failed);

}  // namespace nl::client
