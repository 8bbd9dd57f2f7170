#pragma once
// Runs the leader services (server/leader.h) on the leader's loop. It starts them once the new
// leader has applied all earlier entries, feeds them each applied batch, and executes their
// effects.

#include "agent/consensus/applier_host.h"
#include "agent/consensus/cluster_log.h"
#include "agent/scheduling/scheduler_pool.h"
#include "agent/sessions/node_sessions.h"
#include "io/loop.h"
#include "server/leader.h"
#include "server/variable_locks.h"
#include "telemetry/eval_times.h"
#include "telemetry/traces/reschedules.h"
#include "telemetry/traces/run_trace.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace nl::agent {

class LeaderServices {
public:
    using Done = std::function<void(Result<Outcome>)>;
    struct Parts {
        io::EventLoop& loop;
        const ApplierHost& applier;
        SchedulerPool& schedulers;
        std::function<void(const state::Command&, Done)> propose;
        /// Called on the loop when the services have started for a term. Below the floor of the
        /// feature level they cannot start, and it is called once more before they do.
        std::function<void(const state::Snapshot&, Term)> on_term_started;
    };

    LeaderServices(server::LeaderOptions options, Parts parts);

    // The following methods are thread-safe.
    NodeSessions& nodes() { return nodes_; }
    /// Adds the metrics of the leader services. Adds nothing if this server is not the leader.
    void add_metrics(api::Metrics& metrics, const std::string& host);
    /// Handles a change of this server's Raft role. Must be called once per role change, in order.
    void change_role(const raft::RoleChange& role);
    /// Passes an applied batch to the leader services. Must be called for each applied batch, in
    /// order.
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);
    void renew_lock(
        const std::string& ns,
        const std::string& path,
        const std::string& id,
        std::function<void(Result<void>)> done
    );
    server::LeaderStatus status() const;

    // The following methods must be called on the loop.
    void handle(server::LeaderEvent event);
    /// Returns the waiting jobs, or null if this server is not the leader.
    std::shared_ptr<const server::QueueReport> queue(const server::QueueQuery& query) const {
        return leader_.queue(query);
    }
    auto restarts(const std::string& namespace_, const std::string& job) const {
        return leader_.restarts(namespace_, job);
    }
    /// Returns true if the leader services are running.
    bool are_active() const { return active_.has_value(); }

private:
    server::LeaderEffects decide(server::LeaderEvent event);
    void propose(server::LeaderProposal proposal);
    void begin(const state::Snapshot& snapshot, Term term);
    void end();
    /// Restarts the subsystems after an internal error, unless the term has ended by then.
    void restart_later(Term term, Duration delay);
    void maybe_begin(const state::Snapshot& snapshot, Index applied);
    void on_batch(const ApplierHost::Batch& batch);
    /// Executes the effects. Runs up to `passes_max` short scheduling passes inline and returns
    /// their plans.
    std::vector<server::EvalDone> carry_out(server::LeaderEffects effects, std::size_t passes_max);
    void arm();
    void expire_locks();

    Parts parts_;
    /// True once elected. Batches are ignored otherwise.
    std::atomic<bool> is_leader_{false};

    // Accessed only on the loop.
    server::Leader leader_;
    NodeSessions nodes_;
    server::VariableLocks locks_;
    ClusterLog log_;
    /// The role change that made this server the leader. Set only between the election and applying
    /// the term's first entry.
    std::optional<raft::RoleChange> elected_;
    std::optional<Term> active_;
    /// The term whose subsystems are waiting to restart after an internal error. Unset if no
    /// restart is pending.
    std::optional<Term> interrupted_;
    /// The last term that began below the floor of the feature level.
    std::optional<Term> term_below_floor_;
    std::size_t proposals_in_flight_{0};
    Instant elected_at_;
    /// When the last event came.
    Instant decided_at_;
    Instant armed_{Instant::max()};
    io::EventLoop::TimerId timer_{0};
    io::EventLoop::TimerId locks_timer_{0};

    telemetry::EvalTimes evals_;
    telemetry::RunTraces runs_;
    telemetry::Reschedules reschedules_;

    mutable std::mutex mutex_;
    server::LeaderStatus status_;
    std::size_t locks_held_{0};
};

}  // namespace nl::agent
