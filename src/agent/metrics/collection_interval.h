#pragma once
// How long until metrics are collected again. Those of many tasks take long and are collected less
// often.

#include "base/time.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace nl::agent {

class CollectionInterval {
public:
    /// Between two collections lies this many times what one takes, at least.
    static constexpr std::int64_t kShare = 200;

    /// The shorter of the last two collections counts: one that was merely held up for a second, on
    /// a machine in trouble, would otherwise freeze its metrics for minutes.
    Duration after(Duration took, Duration configured) {
        const Duration before = std::exchange(last_took_, took);
        return std::max(configured, std::min(before, took) * kShare);
    }

private:
    Duration last_took_{};
};

}  // namespace nl::agent
