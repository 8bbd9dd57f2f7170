#pragma once
// A periodic job is not launched before its last launch, so that a clock that is set back repeats
// nothing. A last launch in the far future, however, comes from a clock that was wrong.

#include "base/time.h"

#include <cstdint>

namespace nl::state {

inline constexpr Duration kLaunchAheadMax = hours(1);

inline bool is_in_far_future(WallTime time, WallTime now) {
    return time > now + kLaunchAheadMax;
}

}  // namespace nl::state
