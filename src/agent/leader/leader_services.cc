#include "agent/leader/leader_services.h"

#include "agent/consensus/level_floor.h"
#include "agent/leader/machine_probe.h"
#include "base/contain.h"
#include "base/fault_injection.h"
#include "base/in_progress.h"
#include "io/clock.h"
#include "io/crash_record.h"
#include "io/entropy.h"
#include "io/log.h"
#include "state/commands/node.h"
#include "telemetry/registry.h"
#include "telemetry/traces/command_trace.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Returns true if the command reports missed node heartbeats.
bool is_invalidation(const state::Command& command) {
    if (command.type != state::CommandType::NodeStatusUpdate) {
        return false;
    }
    const auto update = decode<state::commands::NodeStatusUpdate>(command.body.bytes);
    return update && !update->nodes.empty() &&
           update->nodes.front().status != model::NodeStatus::Ready;
}

/// Batches with at most this many changes are handled on the applier's thread.
constexpr std::size_t kInlineChangesMax = 64;
/// Limits consecutive inline scheduling passes, which delay heartbeats and the log.
constexpr std::size_t kInlinePassesMax = 8;
/// How long the leader's subsystems pause after an internal error, which may well occur again.
constexpr Duration kRestartDelay = seconds(1);

bool is_small(const ApplierHost::Batch& batch) {
    std::size_t changes = 0;
    for (const state::Effects& effects : *batch.effects) {
        changes += effects.changes.size();
    }
    return changes <= kInlineChangesMax && !batch.reset;
}

bool stops_a_job(const ApplierHost::Batch& batch) {
    return std::ranges::any_of(*batch.effects, [](const state::Effects& effects) {
        return effects.command == state::CommandType::JobDeregister;
    });
}

void raise_injected_fault(const std::vector<state::Effects>& batch) {
    for (const state::Effects& effects : batch) {
        for (const auto& eval : effects.evals) {
            if (eval->status == model::EvalStatus::Pending) {
                fault_point("leader", eval->job_id);
            }
        }
    }
}

}  // namespace

LeaderServices::LeaderServices(server::LeaderOptions options, Parts parts)
    : parts_(std::move(parts)),
      leader_(std::move(options)),
      nodes_(parts_.loop, [this](server::LeaderEvent event) { handle(std::move(event)); }) {}

void LeaderServices::change_role(const raft::RoleChange& role) {
    is_leader_ = role.role == raft::Role::Leader;
    parts_.loop.must_post([this, role] {
        end();
        if (role.role == raft::Role::Leader) {
            elected_ = role;
            elected_at_ = io::now();
            // The first entry of the term may have been applied before this came here.
            maybe_begin(parts_.applier.snapshot(), parts_.applier.applied());
        }
    });
}

void LeaderServices::applied(const std::shared_ptr<const ApplierHost::Batch>& batch) {
    if (!is_leader_) {
        return;
    }
    auto task = [this, batch] {
        if (elected_) {
            maybe_begin(batch->snapshot, batch->applied);
        } else if (active_) {
            on_batch(*batch);
        } else if (interrupted_ && stops_a_job(*batch)) {
            // An operator may have removed the cause.
            restart_later(*interrupted_, Duration{});
        }
    };
    if (is_small(*batch)) {
        parts_.loop.run_or_post(std::move(task));
    } else {
        parts_.loop.must_post(std::move(task));
    }
}

void LeaderServices::maybe_begin(const state::Snapshot& snapshot, Index applied) {
    if (applied < elected_->opening) {
        return;
    }
    if (!check_level_floor(snapshot)) {
        // The batch that raises the level comes here again.
        if (std::exchange(term_below_floor_, elected_->term) != elected_->term) {
            parts_.on_term_started(snapshot, elected_->term);
        }
        return;
    }
    static telemetry::Timer& barrier = telemetry::registry().timer("nomad.nomad.leader.barrier");
    static telemetry::Timer& established =
        telemetry::registry().timer("nomad.nomad.leader.establish_leadership");
    const Instant ready = io::now();
    barrier.add(ready - elected_at_);
    const Term term = elected_->term;
    elected_.reset();
    // Whatever crashed the leader's work is probably still in the state. Without that work, the
    // server stays up and its API lets an operator remove the cause.
    const Duration pause =
        std::min(io::leader_paused_until() - io::wall_now(), io::kLeaderCrashWindow);
    if (pause > Duration{}) {
        io::log_error(
            "server",
            "the leader's work keeps crashing this server, so scheduling is paused for {} s or "
            "until a job is stopped; stop the job that changed last, and see crashes.log in the "
            "data directory",
            static_cast<std::int64_t>(pause.seconds())
        );
        interrupted_ = term;
        restart_later(term, pause);
    } else {
        begin(snapshot, term);
    }
    parts_.on_term_started(snapshot, term);
    established.add(io::now() - ready);
}

void LeaderServices::begin(const state::Snapshot& snapshot, Term term) {
    parts_.loop.assert_owner();
    const InProgress marker(WorkKind::Leader);
    for (const state::JobRow& row : snapshot.jobs()) {
        if (!row.job->stop) {
            fault_point("leader-start", row.job->id);
        }
    }
    active_ = term;
    locks_.lead(snapshot, io::now());
    expire_locks();
    log_.begin(snapshot);
    evals_.begin(snapshot, io::now(), io::wall_now());
    handle(server::BecameLeader{.snapshot = snapshot, .term = term, .seed = io::random_seed()});
}

void LeaderServices::end() {
    parts_.loop.assert_owner();
    elected_.reset();
    interrupted_.reset();
    if (std::exchange(active_, std::nullopt)) {
        locks_.retire();
        evals_.end();
        runs_.clear();
        reschedules_.clear();
        handle(server::LostLeadership{});
    }
}

void LeaderServices::on_batch(const ApplierHost::Batch& batch) {
    parts_.loop.assert_owner();
    const InProgress marker(WorkKind::Leader);
    if (batch.reset) {
        // The state was replaced, so restart all services.
        io::log_info("server", "restored the state from a snapshot");
        const Term term = *active_;
        end();
        begin(batch.snapshot, term);
        return;
    }
    locks_.applied(*batch.effects, batch.snapshot, io::now());
    expire_locks();
    evals_.applied(*batch.effects, io::now(), io::wall_now());
    runs_.applied(*batch.effects, batch.snapshot);
    reschedules_.applied(*batch.effects, batch.snapshot, io::now());
    handle(server::StateApplied{.effects = batch.effects, .snapshot = batch.snapshot});
    log_.tell(batch);
}

void LeaderServices::handle(server::LeaderEvent event) {
    parts_.loop.assert_owner();
    const InProgress marker(WorkKind::Leader);
    std::size_t passes_left = kInlinePassesMax;
    std::vector<server::EvalDone> done = carry_out(decide(std::move(event)), passes_left);
    // Plans let the leader hand out more evaluations.
    while (!done.empty()) {
        passes_left -= done.size();
        done = carry_out(decide(server::EvalsDone{std::move(done)}), passes_left);
    }
    arm();
    const server::LeaderStatus status = leader_.status();
    const std::lock_guard lock(mutex_);
    status_ = status;
    locks_held_ = locks_.held();
}

server::LeaderEffects LeaderServices::decide(server::LeaderEvent event) {
    static telemetry::Timer& evaluated = telemetry::registry().timer("nomad.nomad.plan.evaluate");
    const bool brings_plans = std::holds_alternative<server::EvalDone>(event) ||
                              std::holds_alternative<server::EvalsDone>(event);
    decided_at_ = io::now();
    auto effects = contain("leader", [&] {
        if (const auto* applied = std::get_if<server::StateApplied>(&event)) {
            raise_injected_fault(*applied->effects);
        }
        return leader_.on(std::move(event), decided_at_, io::wall_now());
    });
    if (brings_plans) {
        evaluated.add(io::now() - decided_at_);
    }
    if (effects) {
        return std::move(*effects);
    }
    // The subsystems hold only what a new leader rebuilds from the state, so they can start over.
    // Meanwhile the API works, and an operator can remove whatever triggers the bug.
    parts_.loop.must_post([this, term = active_] {
        if (term && term == active_) {
            end();
            interrupted_ = term;
            restart_later(*term, kRestartDelay);
        }
    });
    return leader_.on(server::LostLeadership{}, decided_at_, io::wall_now());
}

void LeaderServices::restart_later(Term term, Duration delay) {
    parts_.loop.run_at(io::now() + delay, [this, term] {
        if (interrupted_ != term) {
            return;
        }
        // A plan that is still in flight would be missing from the snapshot, and be made again.
        if (proposals_in_flight_ > 0) {
            restart_later(term, kRestartDelay);
            return;
        }
        interrupted_.reset();
        begin(parts_.applier.snapshot(), term);
    });
}

void LeaderServices::propose(server::LeaderProposal proposal) {
    static telemetry::Timer& applied = telemetry::registry().timer("nomad.nomad.plan.apply");
    static telemetry::Timer& submitted = telemetry::registry().timer("nomad.nomad.plan.submit");
    static telemetry::Timer& invalidated =
        telemetry::registry().timer("nomad.nomad.heartbeat.invalidate");
    const bool is_plan = proposal.command.type == state::CommandType::PlanResults;
    const bool invalidates = is_invalidation(proposal.command);
    const telemetry::TraceScope trace(telemetry::trace_of_cause(proposal.command));
    ++proposals_in_flight_;
    parts_.propose(
        proposal.command,
        [this,
         ticket = proposal.ticket,
         is_plan,
         invalidates,
         came = decided_at_,
         begun = io::now()](Result<Outcome> outcome) {
            if (is_plan && outcome) {
                const Instant now = io::now();
                applied.add(now - begun);
                submitted.add(now - came);
            } else if (invalidates && outcome) {
                invalidated.add(io::now() - begun);
            }
            Result<Index> result =
                outcome ? (outcome->result ? Result<Index>(outcome->index)
                                           : std::unexpected(outcome->result.error()))
                        : std::unexpected(outcome.error());
            parts_.loop.run_or_post([this, ticket, r = std::move(result)]() mutable {
                --proposals_in_flight_;
                handle(server::CommandResult{.ticket = ticket, .result = std::move(r)});
            });
        }
    );
}

std::vector<server::EvalDone> LeaderServices::carry_out(
    server::LeaderEffects effects, std::size_t passes_max
) {
    for (server::LeaderProposal& proposal : effects.propose) {
        propose(std::move(proposal));
    }
    std::vector<server::EvalDone> done;
    for (server::EvalWork& work : effects.work) {
        evals_.handed_out(work.eval->id, io::now());
        auto plan =
            done.size() < passes_max ? parts_.schedulers.try_run_inline(work) : std::nullopt;
        if (plan) {
            done.push_back(std::move(*plan));
        } else {
            parts_.schedulers.run(std::move(work));
        }
    }
    for (const server::MachineProbe& probe : effects.probe_machines) {
        probe_machine(
            parts_.loop,
            probe.address,
            [this, node = probe.node, term = active_](bool has_responded) {
                if (term == active_ && has_responded) {
                    handle(server::MachineResponded{node});
                } else if (term == active_) {
                    handle(server::MachineSilent{node});
                }
            }
        );
    }
    nodes_.carry_out(effects);
    return done;
}

void LeaderServices::arm() {
    const Instant due = leader_.next_deadline();
    const Instant now = io::now();
    if (due == Instant::max() || (armed_ > now && armed_ <= due)) {
        return;
    }
    if (timer_ != 0) {
        parts_.loop.cancel(timer_);
    }
    armed_ = due;
    timer_ = parts_.loop.run_at(due, [this] {
        armed_ = Instant{};
        // Timers overtake the loop's queue, where heartbeats may be waiting.
        parts_.loop.must_post([this, queued_at = io::now()] { handle(server::Tick{queued_at}); });
    });
}

void LeaderServices::renew_lock(
    const std::string& ns,
    const std::string& path,
    const std::string& id,
    std::function<void(Result<void>)> done
) {
    parts_.loop.must_post([this, ns, path, id, done = std::move(done)] {
        if (!active_) {
            done(fail(ErrorCode::NotLeader, "No cluster leader"));
            return;
        }
        done(locks_.renew(ns, path, id, io::now()));
        expire_locks();
    });
}

void LeaderServices::expire_locks() {
    for (const state::Command& command : locks_.tick(io::now(), io::wall_now())) {
        parts_.propose(command, [](const Result<Outcome>&) {});
    }
    if (locks_timer_ != 0) {
        parts_.loop.cancel(std::exchange(locks_timer_, 0));
    }
    if (locks_.next_deadline() != Instant::max()) {
        locks_timer_ = parts_.loop.run_at(locks_.next_deadline(), [this] {
            locks_timer_ = 0;
            expire_locks();
        });
    }
}

void LeaderServices::add_metrics(api::Metrics& metrics, const std::string& host) {
    evals_.add_to(metrics, host, io::now(), io::wall_now());
    reschedules_.add_to(metrics, host, io::now());
    const std::lock_guard lock(mutex_);
    if (status_.leading) {
        metrics.gauges.push_back(
            {.name = "nomad.variables.locks.ttl_timer.num",
             .labels = {{"host", host}},
             .value = static_cast<double>(locks_held_)}
        );
    }
}

server::LeaderStatus LeaderServices::status() const {
    const std::lock_guard lock(mutex_);
    return status_;
}

}  // namespace nl::agent
