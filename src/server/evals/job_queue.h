#pragma once
// The one place where work waits for capacity, a quota or its parent's limit.
//
// Blocked evaluations with the same shape (queue_shape.h) form a line, in the order of their ranks.
// A change that may help opens a line. The queue then has the scheduler try the first job of the
// best open line: by priority, services first, then the namespace with the smallest share, then the
// oldest. If that job is placed, the next is tried. If not, its whole line closes, and nothing is
// written. The queue therefore never has to predict the scheduler. It only skips fresh batch jobs,
// which have no allocation to replace, if their CPU, memory, disk or quota is plainly missing.
// Closed lines are also retried at a slow rate (job_queue_checks.cc).
//
// A job that does not fit reserves the capacity that it will fit in (job_queue_reservations.cc).
//
// Owned by server::Leader, and rebuilt from a snapshot. See docs/adr/0210-job-queue.md.

#include "base/rng.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "model/allocation/plan.h"
#include "sched/feasible/quota_use.h"
#include "sched/turn.h"
#include "server/evals/batch_usage.h"
#include "server/evals/parent_gates.h"
#include "server/evals/queue_report.h"
#include "server/evals/queue_shape.h"
#include "server/nodes/node_reachability.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace nl::server {

/// How long a job waits after its plans have kept losing to others, unless capacity is freed.
inline constexpr Duration kConflictRetryWait = seconds(5);
/// How often some of the closed lines are retried although nothing has changed.
inline constexpr Duration kQueueRetryInterval = minutes(1);

class JobQueue {
public:
    using EvalPtr = std::shared_ptr<const model::Evaluation>;

    /// `snapshot` refers to the latest state during every call. The caller passes its blocked
    /// evaluations to block().
    JobQueue(const state::Snapshot& snapshot, NodeReachability& reach);
    JobQueue(const JobQueue&) = delete;
    JobQueue& operator=(const JobQueue&) = delete;

    // Changes of the state.
    void block(const model::Evaluation& eval, Instant now);
    /// The evaluation is no longer blocked.
    void forget(const Uuid& eval_id);
    /// The job has nothing left to wait for.
    void forget_job(const JobKey& job);
    /// Follows a command's changes, except for the statuses of evaluations and nodes.
    void applied(const state::Effects& effects, Instant now, WallTime wall);
    /// The node may be able to take other jobs, or more, than before.
    void capacity_changed(const Uuid& node);

    // Scheduling.
    /// Returns the commands that let children pass their parents' gates.
    std::vector<state::Command> tick(Instant now, WallTime wall, Rng& rng);
    /// Returns the blocked evaluations to schedule now.
    std::vector<EvalPtr> take_ready(Instant now);
    /// Returns the evaluations that a newer one of their job has replaced, to be canceled.
    std::vector<EvalPtr> take_duplicates() { return std::exchange(duplicates_, {}); }
    /// Called before every pass. Returns what the pass must respect, or null.
    std::shared_ptr<const sched::Turn> begin_pass(
        const model::Evaluation& eval, Instant now, WallTime wall
    );
    /// Called after every pass. Returns true if the evaluation is back in its line, and the plan
    /// has nothing worth committing.
    bool end_pass(const model::Evaluation& eval, const model::Plan& plan);
    /// Another plan took the capacity. Returns true if the evaluation is back in its line.
    bool lost_conflict(const Uuid& eval_id, Instant now);
    Instant next_deadline() const;

    /// The number of blocked evaluations.
    std::size_t size() const { return waiters_.size(); }
    /// The number of passes that placed something only because of such a retry. Each is a bug.
    std::uint64_t placed_by_retry() const { return placed_by_retry_; }
    /// A query about a proposed job chooses reservations as that job's pass would.
    QueueReport report(const QueueQuery& query);

private:
    /// Counts the changes that may help a waiting job.
    using Stamp = std::uint64_t;
    struct Line;
    struct Tenant {
        /// The lines by the rank of their first job that is not being scheduled.
        std::map<QueueRank, Line*> heads;
        /// The lines before this rank are known to be closed. Unset if all are.
        std::optional<QueueRank> cursor;
        std::int64_t jobs{0};
        std::int64_t allocs{0};
        /// What its jobs that are being scheduled are about to take.
        BatchUsage::Amounts promised;
    };
    struct Line {
        const std::string* key{nullptr};
        Tenant* tenant{nullptr};
        /// One of its jobs, and the groups of that job that wait.
        std::shared_ptr<const model::Job> job;
        std::vector<const model::TaskGroup*> groups;
        NodeRoom least;
        std::string node_set;
        bool is_shared{false};
        /// Its jobs are batch jobs without live allocations, so they need at least `least`.
        bool is_fresh{false};
        bool is_paused{false};
        std::set<QueueRank> waiting;
        /// The jobs that are being scheduled.
        std::set<QueueRank> out;

        /// It is open whatever has changed.
        bool is_forced{true};
        /// It could not use the changes up to this one.
        Stamp seen{0};
        /// It was closed by a reservation or by conflicts, and not for a lack of capacity.
        bool is_held{false};
        bool has_placed{false};
        int conflicts{0};
        /// The job whose reservation its last pass had to respect, if any.
        std::optional<JobKey> held_by;

        Instant closed_at;
        Duration retry_wait{kQueueRetryInterval};
        /// Set if only a retry has opened it: the latest change at that time.
        std::optional<Stamp> retried_at;

        /// The results of the last failed pass. There is one reason for each group, or none.
        std::vector<model::AllocMetric> reasons;
        Map<bool> eligibility;
        std::string quota;

        /// It is known to fit once the running batch work has ended.
        bool can_reserve{false};
        Instant cannot_reserve_until;
        /// When its first job first had the right to reserve, if it has lost that right since.
        std::optional<Instant> first_reserved_at;

        const QueueRank& first() const;
        /// Returns false if its last pass found no node that it could use, however empty.
        bool lacks_resources() const;
    };
    struct Waiter {
        Line* line{nullptr};
        QueueRank rank;
        const JobKey* job{nullptr};
        Index eval_index;
        Index job_index;
        std::int64_t allocs{0};
    };
    /// An evaluation that is being scheduled.
    struct Attempt {
        Instant since;
        Stamp stamp{0};
        bool is_held{false};
        bool has_placed{false};
    };
    /// A node with capacity that some line may not have seen.
    struct FreedNode {
        const model::Node* node{nullptr};
        NodeRoom room;
        Stamp stamp{0};
    };
    /// The inputs of one search for open lines.
    struct Scan {
        std::vector<FreedNode> nodes;
        std::map<std::string_view, sched::QuotaUse> quotas;
    };
    /// A job that has the right to reserve capacity. It keeps it until it starts.
    struct Holder {
        JobKey job;
        Instant since;
        std::optional<sched::Forecast> forecast{};
        Stamp forecast_stamp{0};
        Instant refresh_at{};
        /// Until then, each allocation in its way is credibly going to end.
        WallTime credible_until{};
        /// Until then, an uncertain reservation neither moves nor is postponed.
        Instant moves_at{};
        Duration term{};
        /// When the reservation last began to withhold capacity, or last came closer.
        std::optional<Instant> progress_at{};
        Duration stall_limit{};
        Instant suspended_until{};
    };
    using FairRank = std::tuple<std::int64_t, bool, double, QueueRank>;

    // job_queue.cc
    Line& line_for(const std::shared_ptr<const model::Job>& job, const model::Evaluation& eval);
    /// Decides whether the line's requests may be compared with the capacity that is free.
    void set_fresh(Line& line, bool is_fresh);
    static void note_reasons(Line& line, const model::Job& job, const model::Evaluation& eval);
    /// Moves a rank into or out of the line's waiting jobs.
    void set_waiting(Line& line, const QueueRank& rank, bool is_waiting);
    void hand_out(Line& line, Instant now);
    /// Returns the evaluation to its line's waiting jobs.
    std::optional<Attempt> take_back(const Waiter& waiter);
    void remove(const Uuid& eval_id);
    void erase_if_empty(Line& line);
    void close(Line& line, const Attempt& attempt);
    void force_open(Line& line);
    void hold_back(Line& line, Instant now);
    void note_placed(Line& line, const JobKey& job);
    void cancel(const Uuid& eval_id);
    void job_changed(const state::Change& change, Instant now);
    /// Puts the job back into the queue, because it may no longer belong in its line.
    void requeue(const JobKey& job, Instant now);
    void follow_pause(const JobKey& key, Instant now);
    bool is_paused(const model::Job& job) const;
    void quota_changed(std::string_view quota);
    /// Records a change that may open any line, and returns its stamp.
    Stamp note_change(bool is_of_node);
    void holds_changed();
    FairRank fair_rank(const std::string& ns, const QueueRank& rank) const;
    Scan begin_scan();
    bool is_open(const Line& line, Scan& scan) const;
    bool may_use(const Line& line, const FreedNode& freed) const;
    bool may_evict(const model::Job& job) const;
    Line* best_open_line(Scan& scan);
    void end_sweep(Instant now);
    void note_lines_ahead(const model::Job& job, const model::Evaluation& eval, sched::Turn& turn)
        const;

    /// Returns what a pass for the batch job must respect, or null. Sets `held_by` to the first job
    /// whose reservation is among that.
    std::shared_ptr<const sched::Turn> turn_for(
        const model::Job& job,
        const model::Evaluation& eval,
        std::optional<JobKey>& held_by,
        Instant now,
        WallTime wall
    );

    // job_queue_checks.cc
    void retry_closed_lines(Instant now);
    void count_retried_placement(Line& line, const model::Evaluation& eval);
    void check_invariants() const;

    // job_queue_reservations.cc
    /// Returns the first job whose reservation it has added, if any.
    std::optional<JobKey> add_reservations(
        const model::Job& job,
        const model::Evaluation& eval,
        sched::Turn& turn,
        Instant now,
        WallTime wall
    );
    /// Returns the lines that may reserve, the best first.
    std::vector<Line*> reservation_candidates(Instant now) const;
    void choose_holders(const Line* passing, Instant now, WallTime wall);
    const Waiter& waiter_of(const Holder& holder) const;
    /// Brings the forecast up to date. Returns false if the job cannot reserve.
    bool refresh(Holder& holder, Instant now, WallTime wall);
    bool is_certain(const sched::Forecast& forecast, WallTime wall) const;
    /// Returns false while a reservation that is not coming closer is suspended.
    bool is_in_force(Holder& holder, Instant now, WallTime wall);
    std::optional<Duration> expected_duration(const model::Job& job, const Line* line) const;
    /// Returns how long a job waits before it holds back later jobs that have no estimate.
    Duration starvation_threshold() const;
    /// Returns true if work of this duration, which may be unknown, can use the reserved capacity.
    bool may_backfill(const Holder& holder, std::optional<Duration> duration, WallTime wall) const;
    /// Returns the longest run without a time limit that has ended while the job has waited.
    Duration longest_run_while_waiting(const Waiter& waiter) const;
    bool is_delayed_by(const Holder& holder, const ProposedExtension& extension);
    void note_progress(const Uuid& alloc, Instant now);
    void drop_holder(const JobKey& job);

    // job_queue_report.cc
    Map<QueueTenant> count_tenants() const;
    void record_samples(Instant now, WallTime wall);
    void list_lines(const QueueQuery& query, QueueReport& report) const;
    void list_gates(const QueueQuery& query, QueueReport& report) const;
    QueuedJob describe(const Waiter& waiter, const QueueQuery& query) const;

    const state::Snapshot& snapshot_;
    NodeReachability& reach_;
    BatchUsage usage_;
    ParentGates gates_;

    Map<Tenant> tenants_;
    Map<Line> lines_;
    std::map<Uuid, Waiter> waiters_;
    std::map<JobKey, Uuid> by_job_;
    std::set<JobKey> paused_;
    /// The CPU, memory and disk of every line's smallest request.
    std::array<std::multiset<std::int64_t>, 3> requests_;

    Stamp stamp_{0};
    /// The latest change of each kind.
    std::map<Uuid, Stamp> freed_nodes_;
    Map<Stamp> freed_quotas_;
    Stamp nodes_changed_{0};
    Stamp holds_changed_{0};
    Stamp settings_changed_{0};
    Stamp usage_changed_{0};
    std::size_t held_lines_{0};
    std::size_t fresh_lines_{0};

    // A sweep lasts from a change until no line is open.
    bool needs_scan_{false};
    /// Lines may be open for another reason than a node's capacity.
    bool has_other_causes_{false};
    /// The sweep has been so long that changes wait for the next one.
    bool needs_sweep_{false};
    std::size_t successes_{0};
    std::size_t failures_{0};
    Instant scan_at_;
    Instant retry_held_at_ = Instant::max();
    std::map<Uuid, Attempt> attempts_;

    Instant retry_round_at_ = Instant::max();
    std::uint64_t placed_by_retry_{0};

    std::vector<Holder> holders_;
    bool needs_holders_{false};
    Instant choose_holders_at_;

    Map<std::deque<QueueSample>> samples_;
    bool needs_sample_{false};
    Instant sample_at_;

    std::vector<EvalPtr> ready_;
    std::vector<EvalPtr> duplicates_;
};

}  // namespace nl::server
