#pragma once
// Follows the items of a job through GET /v1/job/ID/items, and explains why they wait.

#include "cli/context.h"
#include "cli/requests/wait.h"
#include "model/answers/item_responses.h"
#include "model/answers/queue_responses.h"

#include <functional>
#include <optional>
#include <string>

namespace nl::cli {

/// Returns how long to wait before an array's counts are read again.
Duration array_refresh_pause(const model::JobItems& counts);

class ItemWatcher {
public:
    /// `report` prints a line about the job's place in the queue.
    ItemWatcher(
        const Context& context,
        Api& api,
        std::string job,
        std::function<void(const std::string&)> report
    );

    /// Returns the counts of the items when they have changed, or after a second. Errors:
    /// ResourceExhausted if no node can run the waiting items, or that of servers which have been
    /// unreachable for a minute.
    Result<model::JobItems> next();
    /// Call it if the items that run now do not prove that the waiting ones fit a node.
    void ignore_running_items() { counts_only_new_starts_ = true; }
    /// Returns the counts and the items, without waiting. Of a large array, it is a sample of each
    /// outcome.
    Result<model::JobItems> all();
    /// Waits briefly for the scheduler's first decision. Errors: ResourceExhausted, as above.
    Result<void> check_placement();

private:
    /// Returns the job's entry in the queue, if it has one.
    Result<std::optional<model::QueuedJob>> queue_entry();
    /// A shell or a test of a fix would otherwise wait for all items of its own user.
    void mention_own_array(const model::QueuedJob& own);
    Result<void> explain_wait(const model::JobItems& items);

    const Context& context_;
    Api& api_;
    const std::string job_;
    std::function<void(const std::string&)> report_;
    /// Set by the first call of next().
    std::optional<Wait> wait_;
    std::optional<WallTime> next_queue_check_;
    std::optional<WallTime> unable_since_;
    bool counts_only_new_starts_{};
    std::int64_t last_waiting_{};
    bool has_started_{};
    bool has_mentioned_array_{};
    std::string reported_;
};

}  // namespace nl::cli
