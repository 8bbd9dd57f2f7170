#pragma once
// Decides in which order and in which batches `job restart` takes a job's allocations, what it
// waits for in between, and when it gives up. The command supplies the requests and the output.

#include "base/error.h"
#include "outcome/restart_judge.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace nl::outcome {

struct RestartOptions {
    std::size_t batch_size{1};
    bool is_percentage{};
    /// The allocations are replaced, and not restarted in place.
    bool reschedules{};
    /// A group's first batch must serve for min_healthy_time before its next one stops.
    bool awaits_min_healthy_time{true};
};

struct RestartProblem {
    std::string text{};
    /// True if trying the other allocations of its group makes no sense.
    bool is_lasting{};
    /// The ID of the allocation whose restart has failed, if that is the problem.
    std::string allocation{};
};

struct BatchResult {
    std::vector<RestartProblem> problems{};
    /// The IDs of the running replacements, by the IDs of the allocations that they replace.
    StringMap replacements{};
};

enum class AfterBatch : unsigned char {
    Continue,
    /// The user has seen the batch's problems, and has chosen to go on.
    ContinueAnyway,
    /// Only the groups without a lasting problem go on.
    SkipGroup,
    Stop,
    Cancel
};

/// The cluster and the user, as a restart sees them.
class RestartActions {
public:
    RestartActions() = default;
    RestartActions(const RestartActions&) = delete;
    RestartActions& operator=(const RestartActions&) = delete;
    virtual ~RestartActions() = default;

    virtual WallTime now() = 0;
    virtual Result<Allocations> read_allocations() = 0;
    virtual Result<Allocation> read_allocation(const std::string& id) = 0;
    /// Describes a check that counts for deployments and does not pass, or returns "".
    virtual std::string read_check_problem(const Allocation& alloc) = 0;
    /// Returns false if the servers have no connection to the allocation's node.
    virtual bool is_reachable(const Allocation& alloc) = 0;
    virtual std::optional<RestartProblem> find_active_deployment() = 0;

    /// Returns when the node has the result of each restart, or each replacement runs or has
    /// failed. `serving_ids` are those whose failure would be a loss. `number` counts the batches
    /// from 1.
    virtual BatchResult restart(
        const Allocations& batch, const std::set<std::string>& serving_ids, std::size_t number
    ) = 0;
    /// Applies -on-error and -batch-wait. It is not called after the last batch.
    /// `may_skip_group` is true if a group without a lasting problem has yet to be restarted, and
    /// the batch has broken nothing that served. What broke one group may break the others too.
    virtual AfterBatch after_batch(
        const std::vector<RestartProblem>& problems, bool may_skip_group
    ) = 0;
    virtual void sleep(Duration time) = 0;
    /// Calls `judge` with the time since its first call until it no longer waits, and prints each
    /// new reason for waiting. Returns its last result.
    virtual Result<Outcome> wait_for(const std::function<Result<Outcome>(Duration)>& judge) = 0;
};

struct RestartReport {
    std::vector<RestartProblem> problems{};
    bool is_canceled{};
};

/// Returns the number of allocations per batch, if `count` are restarted.
std::size_t restart_batch_size(const RestartOptions& options, std::size_t count);

/// Restarts the allocations with the IDs in `chosen`. `allocs` are all of the job's.
RestartReport run_restart(
    const RestartedJob& job,
    const RestartOptions& options,
    const Allocations& allocs,
    const std::vector<std::string>& chosen,
    RestartActions& actions
);

}  // namespace nl::outcome
