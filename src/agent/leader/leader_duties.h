#pragma once
// The leader's duties (server/leader.h) with what they need to act: they begin when this server
// leads and its state holds everything committed before, hear of every applied batch, and their
// effects are carried out here. On the leader's loop, which they share with what else a leader
// does.

#include "agent/consensus/applier_host.h"
#include "agent/leader/cluster_log.h"
#include "agent/leader/node_sessions.h"
#include "agent/leader/scheduler_pool.h"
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

class LeaderDuties {
public:
    using Done = std::function<void(Result<Outcome>)>;
    struct Parts {
        io::EventLoop& loop;
        const ApplierHost& applier;
        SchedulerPool& schedulers;
        std::function<void(const state::Command&, Done)> propose;
        /// On the loop: the duties of this term have begun.
        std::function<void(const state::Snapshot&, Term)> on_begun;
    };

    LeaderDuties(server::LeaderOptions options, Parts parts);

    // Any thread.
    NodeSessions& nodes() { return nodes_; }
    /// For metrics; adds nothing on a server that does not lead.
    void add_metrics(api::Metrics& metrics, const std::string& host);
    /// This server's place in the cluster has changed. Once for each change, in order.
    void change_role(const raft::RoleChange& role);
    /// In the order of the batches.
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);
    void renew_lock(
        const std::string& ns,
        const std::string& path,
        const std::string& id,
        std::function<void(Result<void>)> done
    );
    server::LeaderStatus status() const;

    // On the loop.
    void handle(server::LeaderEvent event);
    /// Whether the duties are this server's now.
    bool are_active() const { return active_.has_value(); }

private:
    server::LeaderEffects decide(server::LeaderEvent event);
    void propose(server::LeaderProposal proposal);
    void begin(const state::Snapshot& snapshot, Term term);
    void end();
    /// Restarts the subsystems after an internal error, unless the term has ended by then.
    void restart_later(Term term);
    void maybe_begin(const state::Snapshot& snapshot, Index applied);
    void on_batch(const ApplierHost::Batch& batch);
    /// Returns the plans of short passes, at most `passes_max`, which were made at once.
    std::vector<server::EvalDone> carry_out(server::LeaderEffects effects, std::size_t passes_max);
    void arm();
    void tend_locks();

    Parts parts_;
    /// This server leads, or is about to: only then batches concern it.
    std::atomic<bool> is_leader_{false};

    // The loop's own.
    server::Leader leader_;
    NodeSessions nodes_;
    server::VariableLocks locks_;
    ClusterLog log_;
    /// Elected, and the state is not yet as new as the first entry of the term.
    std::optional<raft::RoleChange> elected_;
    std::optional<Term> active_;
    /// The term whose subsystems wait for their restart after an internal error.
    std::optional<Term> interrupted_;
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
