#include "client/alloc/run_limits.h"

#include <algorithm>

namespace nl::client {
namespace {

/// Fixed when it is first asked for, so that a calendar that is set later moves no limit.
Instant end_of(WallTime began, Duration limit, const Now& now) {
    return now.instant + std::clamp(began + limit - now.wall, Duration{}, limit);
}

}  // namespace

bool RunLimits::group_is_up(Duration limit, WallTime first_start, const Now& now) {
    if (limit.ns <= 0) {
        limit_ = {};
        until_ = Instant::max();
        return false;
    }
    if (began_.is_zero()) {
        began_ = first_start;
    }
    if (began_.is_zero()) {
        return false;
    }
    if (limit_.ns <= 0) {
        until_ = end_of(began_, limit, now);
    } else if (until_ != Instant::max()) {
        until_ = until_ + (limit - limit_);
    }
    limit_ = limit;
    if (until_ > now.instant) {
        return false;
    }
    until_ = Instant::max();
    return true;
}

bool RunLimits::task_is_up(
    const std::string& task, Duration limit, WallTime began, const Now& now
) {
    if (limit.ns <= 0) {
        forget(task);
        return false;
    }
    const auto [at, fresh] = tasks_.try_emplace(task);
    Until& until = at->second;
    if (fresh || until.began != began || until.limit != limit) {
        until = {began, limit, end_of(began, limit, now)};
    }
    if (until.at > now.instant) {
        return false;
    }
    tasks_.erase(at);
    return true;
}

void RunLimits::clear() {
    until_ = Instant::max();
    tasks_.clear();
}

Instant RunLimits::deadline() const {
    Instant first = until_;
    for (const auto& [task, until] : tasks_) {
        first = std::min(first, until.at);
    }
    return first;
}

}  // namespace nl::client
