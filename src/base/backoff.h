#pragma once
// Waits that double from one attempt to the next, up to a limit. Pure.

#include "base/time.h"

#include <algorithm>

namespace nl {

struct Backoff {
    Duration first;
    Duration limit;

    /// Returns the wait that follows `previous`, which is zero before the first.
    constexpr Duration after(Duration previous) const {
        return std::min(std::max(previous * 2, first), limit);
    }

    /// Returns the wait that follows so many earlier ones.
    constexpr Duration at(int earlier) const {
        Duration wait = after({});
        for (; earlier > 0 && wait < limit; --earlier) {
            wait = after(wait);
        }
        return wait;
    }
};

}  // namespace nl
