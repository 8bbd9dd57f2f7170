#pragma once
// Holds back the children of a parent that limits how many run at once (`max_parallel`, or
// `job backfill -parallel`). A child is registered without an evaluation and gets one here, in the
// order of the queue. It counts against the limit until it has exited. Owned by the queue
// (job_queue.h), and rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "server/evals/broker.h"
#include "server/evals/queue_rank.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

/// The trigger of the evaluation that retries a failed job. It is stored as blocked if the job has
/// to pass its parent's gate again.
inline constexpr std::string_view kRetryTrigger = "job-retry";

/// Returns true if the child is one of several of which only some may run at once.
bool has_parallel_limit(const model::Job& child);
/// Returns true if the child waits at its parent's gate.
bool waits_for_turn(const state::Snapshot& snapshot, const model::Job& child);
/// Returns true if the evaluation is a retry that waits at a gate, and not for capacity.
bool waits_at_gate(const model::Evaluation& eval);

class ParentGates {
public:
    /// A child's rank and ID.
    using Place = std::pair<QueueRank, std::string>;
    struct Gate {
        std::set<Place> waiting;
        /// The allocations that the waiting children will have.
        std::int64_t waiting_allocs{};
        std::int64_t running{};
        /// The limits that the children were created with.
        std::multiset<std::int64_t> limits;
    };

    /// `snapshot` refers to the latest state during every call.
    explicit ParentGates(const state::Snapshot& snapshot);

    /// The job, a child or a parent, was registered, changed or removed.
    void job_changed(const JobKey& key);
    /// The job got an evaluation, which may end its wait.
    void eval_changed(const model::Evaluation& eval);
    /// Returns the commands that let the next children start.
    std::vector<state::Command> tick(Instant now, WallTime wall, Rng& rng);
    Instant next_deadline() const;

    /// By parent.
    const std::map<JobKey, Gate>& gates() const { return gates_; }

private:
    struct Child {
        std::string parent_id;
        /// Set while it waits.
        std::optional<QueueRank> rank;
        std::int64_t allocs{};
        std::int64_t limit{};
    };

    /// Brings the child's entry up to date. `job` is null if it was removed.
    void track(const JobKey& key, const model::Job* job);
    std::optional<state::Command> release(
        const JobKey& parent, Instant now, WallTime wall, Rng& rng
    );

    const state::Snapshot& snapshot_;
    std::map<JobKey, Child> children_;
    std::map<JobKey, Gate> gates_;
    /// The parents whose gate may let a child pass.
    std::set<JobKey> changed_;
    /// The children whose release the state does not show yet, and when to propose it again.
    std::map<JobKey, Instant> released_;
    /// No entry of `released_` is due earlier.
    Instant resend_at_ = Instant::max();
};

}  // namespace nl::server
