#pragma once
// Keeps very large input from overflowing. An overflow changes the sign, so that a deadline meant
// as "never" would already have passed.

#include "base/time.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace nl {

/// Adding this to a current timestamp cannot overflow.
inline constexpr Duration kDurationMax = hours(100L * 365 * 24);

/// Limits a duration to kDurationMax in either direction. parse_duration does this itself.
constexpr Duration clamp_duration(Duration duration) {
    return {std::clamp(duration.ns, -kDurationMax.ns, kDurationMax.ns)};
}

/// Like parse_duration, but with Go's full range of 292 years. The caller must check the range.
Result<Duration> parse_unclamped_duration(std::string_view text);

/// Truncates a number, or returns the nearest limit if it is out of range. NaN becomes zero.
constexpr std::int64_t saturate_to_int64(double number) {
    if (number > -0x1p63 && number < 0x1p63) {
        return static_cast<std::int64_t>(number);
    }
    if (number > 0) {
        return INT64_MAX;
    }
    return number < 0 ? INT64_MIN : 0;
}

}  // namespace nl
