#include "client/services/health_watch.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::client {

bool HealthWatch::look(const Rule& rule, const Seen& seen, const Now& now) {
    unlisted_ = false;
    if (reported_ || rule.check == "manual") {
        return false;
    }
    if (!deadline_) {
        deadline_ = now.instant + rule.healthy_deadline;
    }
    if (!seen.problem.empty()) {
        healthy_ = false;
        why_ = "Unhealthy because " + seen.problem;
        decided_at_ = now.wall;
        reported_ = true;
        return true;
    }
    const bool checked = rule.check != "checks" || seen.checks_pass;
    if (!seen.tasks_run || !checked) {
        since_.reset();
    } else if (!since_) {
        since_ = now.instant;
    }
    if (since_ && now.instant - *since_ >= rule.min_healthy_time) {
        // Others are ended for its sake: clients must be able to find it before.
        unlisted_ = !seen.listed;
        if (unlisted_) {
            return false;
        }
        healthy_ = true;
    } else if (seen.any_failed) {
        healthy_ = false;
        why_ = "Unhealthy because of failed task";
    } else if (now.instant >= *deadline_) {
        healthy_ = false;
        const std::string deadline = to_string(rule.healthy_deadline);
        why_ = checked
                   ? fmt::format(
                         "Task not running for min_healthy_time of {} by healthy_deadline of {}",
                         to_string(rule.min_healthy_time),
                         deadline
                     )
                   : fmt::format("Services not healthy by deadline of {}", deadline);
    } else {
        return false;
    }
    decided_at_ = now.wall;
    reported_ = true;
    return true;
}

Instant HealthWatch::deadline(const Rule& rule) const {
    if (reported_ || unlisted_) {
        return Instant::max();
    }
    return std::min(
        since_ ? *since_ + rule.min_healthy_time : Instant::max(),
        deadline_.value_or(Instant::max())
    );
}

}  // namespace nl::client
