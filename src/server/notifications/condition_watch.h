#pragma once
// Turns conditions (server/verdicts/condition.h) into notices: one when a condition has lasted long
// enough, one every day while it lasts, and one when it has ended. A new leader reports open
// conditions again, because it cannot know whether they were delivered, and also reports the end of
// those that the previous one has reported. Pure.

#include "server/verdicts/condition.h"

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace nl::server {

class ConditionWatch {
public:
    /// How often check() is to be called.
    static constexpr Duration kInterval = seconds(3);
    /// A condition has ended once it has not been seen for this long, so a crash loop counts as
    /// one.
    static constexpr Duration kEndsAfter = seconds(15);
    static constexpr Duration kReminderInterval = hours(24);

    /// `conditions` are all that are open now.
    std::vector<Notice> check(std::span<const Condition> conditions, Instant now, WallTime wall);

    /// Adds the reported conditions that have not ended to the items of the stored SentRecord.
    void save(StringMap& items) const;
    /// Takes over the conditions that an earlier leader has saved. Skips what it cannot parse.
    void load(const StringMap& items, Instant now);

private:
    struct Watched {
        Instant began;
        Instant seen;
        /// Set once any leader has reported it: the notice that reports its end.
        std::optional<Notice> resolution{};
        WallTime reported_at{};
        bool is_reported_by_this_leader{};
        /// The time for which it was open, less the time for which it was not.
        Duration balance{};
    };

    std::optional<Notice> observe(
        const Condition& condition, Watched& watched, Instant now, WallTime wall
    ) const;
    static bool has_outlasted_delay(const Condition& condition, const Watched& watched);

    std::map<std::string, Watched> open_;
    Instant last_check_;
};

}  // namespace nl::server
