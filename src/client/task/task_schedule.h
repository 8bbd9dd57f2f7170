#pragma once
// When a task with a `schedule` block runs: from each start of its cron expression until the minute
// and hour at which it ends, in the zone it names, or the node's own. Pure.

#include "base/error.h"
#include "base/time.h"
#include "expr/zone.h"
#include "model/job/task.h"

#include <optional>
#include <string_view>

namespace nl::client {

struct ScheduleNow {
    bool runs{};
    /// When that changes; nullopt: never.
    std::optional<WallTime> until;
};

/// Errors: InvalidArgument (no such expression, a zone that the node does not know).
Result<ScheduleNow> schedule_at(
    const model::TaskScheduleCron& cron,
    const expr::ZoneSource* zones,
    std::string_view local_zone,
    WallTime now
);

}  // namespace nl::client
