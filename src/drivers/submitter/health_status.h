#pragma once
// Passes the result of the administrator's health check to the start of items. Thread-safe.

#include "model/node_problems.h"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

namespace nl::drivers {

class HealthStatus {
public:
    void set(std::optional<model::NodeProblem> problem) {
        const std::scoped_lock lock(mutex_);
        problem_ = std::move(problem);
        changed_.notify_all();
    }

    /// Returns true if the check passes, or if there is none. It waits a while for the first run,
    /// so that a healthy node resumes its items after a reboot.
    bool passes() {
        constexpr std::chrono::seconds kFirstRunWait{10};
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, kFirstRunWait, [this] { return !problem_ || problem_->is_error; });
        return !problem_;
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::optional<model::NodeProblem> problem_;
};

}  // namespace nl::drivers
