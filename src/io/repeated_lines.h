#pragma once
// Rate-limits repeated log lines with exponential backoff, and counts the suppressed ones. The
// caller provides the clock and locking.

#include "base/time.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>

namespace nl::io {

class RepeatedLines {
public:
    /// The number of identical lines written before rate limiting starts.
    static constexpr std::uint32_t kFreeMax = 10;
    /// After that, one line is written per interval, which doubles up to the maximum.
    static constexpr Duration kFirstPause = minutes(1);
    static constexpr Duration kLongestPause = hours(1);
    /// The number of distinct lines tracked. Then the least recently seen quarter is evicted.
    static constexpr std::size_t kKnownMax = 512;

    /// Returns nullopt to suppress the line, or else the number suppressed since it was last
    /// written. A line's state resets after two intervals without it.
    std::optional<std::uint64_t> say(std::uint64_t line, Instant now);

private:
    struct Known {
        Instant last_seen{};
        Instant written{};
        Duration pause{kFirstPause};
        std::uint32_t free{kFreeMax};
        std::uint64_t left_out{0};
    };
    void evict_oldest();

    std::unordered_map<std::uint64_t, Known> known_;
};

}  // namespace nl::io
