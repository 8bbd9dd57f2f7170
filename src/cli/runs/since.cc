#include "cli/runs/since.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// `direction` is -1 if a duration lies in the past, and 1 otherwise.
Result<WallTime> parse_time_flag(
    const Context& context, std::string_view flag, std::int64_t direction
) {
    const std::string text = context.text(flag);
    const WallTime now = context.env().now();
    // Days are not a unit of durations, but they are common here.
    const bool in_days = text.ends_with('d');
    const std::int64_t factor = in_days ? 24 : 1;
    if (const auto age = parse_duration(in_days ? text.substr(0, text.size() - 1) + "h" : text);
        age && age->ns >= 0) {
        return WallTime{
            now.unix_ns + direction * std::min(age->ns, (now.unix_ns - 1) / factor) * factor
        };
    }
    if (const auto time = parse_rfc3339(text)) {
        return *time;
    }
    for (const char* rest : {"Z", ":00Z", "T00:00:00Z"}) {
        if (const auto local = parse_rfc3339(text + rest)) {
            return *local - seconds(context.env().utc_offset_seconds(*local));
        }
    }
    return failure(
        "flag -{} must be a duration such as 30m or 2d, or a time such as 2026-03-01T22:00, not "
        "\"{}\"",
        flag,
        text
    );
}

}  // namespace

Result<WallTime> parse_since_flag(const Context& context) {
    return parse_time_flag(context, "since", -1);
}

Result<WallTime> parse_until_flag(const Context& context, std::string_view flag) {
    return parse_time_flag(context, flag, 1);
}

}  // namespace nl::cli
