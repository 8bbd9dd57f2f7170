#pragma once
// Decides when the feature level rises (state/features.h). Pure.

#include "base/time.h"
#include "state/features.h"

#include <algorithm>
#include <cstdint>

namespace nl::server {

/// An upgrade can be undone for this long after the last server has got it.
inline constexpr Duration kRollbackPeriod = hours(24);

/// Add every member, including those that are away, because they may return as they were.
struct LevelSchedule {
    /// The highest level that all members support.
    std::uint64_t supported = state::kFeatureLevel;
    WallTime last_upgrade{};

    void add(std::uint64_t level, WallTime upgrade_time) {
        supported = std::min(supported, std::max<std::uint64_t>(level, 1));
        last_upgrade = std::max(last_upgrade, upgrade_time);
    }
    WallTime due() const { return last_upgrade + kRollbackPeriod; }
    /// Returns the level that a cluster at `current` should have. The floor does not wait, because
    /// the last release supports it.
    std::uint64_t next_level(std::uint64_t current, bool is_due) const {
        if (supported < state::kFloorLevel) {
            return current;
        }
        return std::max(current, is_due ? supported : state::kFloorLevel);
    }
};

}  // namespace nl::server
