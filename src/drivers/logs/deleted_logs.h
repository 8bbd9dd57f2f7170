#pragma once
// Remembers whose retained logs were deleted to free the disk, so that readers can be told why they
// are missing. Thread-safe.

#include "base/time.h"
#include "base/uuid.h"
#include "model/node_problems.h"

#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

class DeletedLogs {
public:
    /// Loads the list from `file`, if that exists.
    explicit DeletedLogs(std::string file);

    void add(const std::vector<Uuid>& allocs, Instant now);
    bool contains(const Uuid& alloc) const;
    /// Returns a warning for some minutes after each deletion.
    std::optional<model::NodeProblem> warning(Instant now) const;

private:
    const std::string file_;
    mutable std::mutex mutex_;
    /// Oldest first.
    std::deque<Uuid> allocs_;
    std::optional<Instant> deleted_at_;
};

}  // namespace nl::drivers
