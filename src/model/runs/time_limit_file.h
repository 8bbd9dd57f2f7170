#pragma once

namespace nl::model {

/// The file in the `alloc` directory through which the launcher of a submitted command learns that
/// its time limit has changed. It has the limit in milliseconds, or 0 for none.
inline constexpr const char* kTimeLimitFile = ".time-limit";

}  // namespace nl::model
