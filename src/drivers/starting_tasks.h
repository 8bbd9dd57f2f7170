#pragma once
// The tasks that a driver is starting or recovering. Their containers may exist before the driver
// has recorded the tasks, and are not orphans. Thread-safe.

#include "client/driver.h"

#include <memory>
#include <mutex>
#include <set>

namespace nl::drivers {

class StartingTasks {
public:
    /// The task is starting until the result's last copy is destroyed, which this must outlive.
    [[nodiscard]] std::shared_ptr<void> add(const client::TaskId& id) {
        const std::scoped_lock lock(mutex_);
        const auto remove = [this, entry = tasks_.insert(id)](void*) {
            const std::scoped_lock removal(mutex_);
            tasks_.erase(entry);
        };
        return {nullptr, remove};
    }

    /// Ask this before the driver's record of tasks, because a task moves from here to there.
    bool contains(const client::TaskId& id) const {
        const std::scoped_lock lock(mutex_);
        return tasks_.contains(id);
    }

private:
    mutable std::mutex mutex_;
    std::multiset<client::TaskId> tasks_;
};

}  // namespace nl::drivers
