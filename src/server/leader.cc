#include "server/leader.h"

#include "base/check.h"
#include "server/evals/eval_delivery.h"
#include "server/evals/eval_finalizer.h"
#include "server/evals/job_queue.h"
#include "server/nodes/connection_events.h"
#include "server/nodes/missed_heartbeats.h"
#include "server/nodes/node_evals.h"
#include "model/node_shutdown.h"
#include "server/nodes/node_probes.h"
#include "server/nodes/node_reachability.h"
#include "server/nodes/system_coverage.h"
#include "server/runs/expiry.h"
#include "server/runs/gang_peers.h"
#include "server/runs/run_input.h"
#include "server/runs/run_triggers.h"
#include "server/runs/step_plans.h"
#include "server/runs/steps.h"
#include "server/updates/image_fetches.h"
#include "server/updates/rebalancer.h"
#include "server/updates/replacements.h"
#include "server/updates/restarts.h"
#include "server/updates/rollouts.h"
#include "server/updates/approvals.h"
#include "server/updates/spares.h"
#include "server/volumes/volume_claims.h"
#include "state/commands/eval.h"
#include "state/commands/node.h"
#include "state/queries/trusted_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace nl::server {
namespace {

/// Tokens from here on are not the broker's: they stand for plans of moves.
constexpr std::uint64_t kRebalanceTokens = std::uint64_t{1} << 63;

template <class... Handlers>
struct Overloaded : Handlers... {
    using Handlers::operator()...;
};

template <class T>
void move_all(std::vector<T>& to, std::vector<T>& from) {
    to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
    from.clear();
}

/// `sessions` is in order.
void erase_session(std::vector<SessionId>& sessions, SessionId session) {
    const auto [first, last] = std::ranges::equal_range(sessions, session);
    sessions.erase(first, last);
}

}  // namespace

void LeaderEffects::append(LeaderEffects&& other) {
    move_all(propose, other.propose);
    move_all(work, other.work);
    move_all(send, other.send);
    move_all(send_more, other.send_more);
    move_all(refuse, other.refuse);
    move_all(call_output, other.call_output);
    move_all(call_finished, other.call_finished);
    move_all(probe_machines, other.probe_machines);
}

struct Leader::Duties {
    Duties(const LeaderOptions& leader_options, BecameLeader begin, Instant now, WallTime wall)
        : options(leader_options),
          snapshot(std::move(begin.snapshot)),
          term(begin.term),
          rng(begin.seed),
          broker(options.broker),
          heartbeats(options.heartbeats, rng.fork()),
          reach(options.reconnect_grace, snapshot, now),
          connection_events(reach, now),
          applier(options.plans),
          streams(
              {options.servers,
               options.open_variable,
               options.may_see,
               options.sign_identity,
               options.members}
          ),
          deployments(options.deployments),
          steps(options.deployments.keep_versions),
          drainer(options.drains),
          restarts(options.drains.interval, reach),
          rollouts(options.drains.interval),
          replacements(options.drains.interval, probes),
          rebalancer(options.zones),
          periodic(options.zones),
          gc(options.gc) {
        for (const model::Node& node : snapshot.nodes()) {
            if (node.status != model::NodeStatus::Down) {
                heartbeats.expect(node.id, now);
            }
        }
        for (const model::Evaluation& eval : snapshot.evals()) {
            if (!model::is_terminal(eval.status)) {
                take_in(std::make_shared<const model::Evaluation>(eval), now, wall);
            }
        }
        deployments.rebuild(snapshot, now);
        approvals.rebuild(snapshot, now);
        images.rebuild(snapshot, now);
        steps.rebuild(snapshot);
        drainer.rebuild(snapshot, now);
        rollouts.rebuild(snapshot, now);
        replacements.rebuild(snapshot, now);
        spares.rebuild(snapshot);
        coverage.rebuild(snapshot, now);
        periodic.rebuild(snapshot, now, wall);
        expiry.rebuild(snapshot, now, wall);
        triggers.rebuild(snapshot, now);
        rebalancer.rebuild(now);
        volumes.rebuild(snapshot);
        gc.start(now);
    }

    NodeStreams::Now at(Instant now, WallTime wall) {
        return {snapshot, now, wall, rng, heartbeats, &probes};
    }

    Ticket propose(state::Command command) {
        const Ticket ticket{next_ticket++};
        out.propose.push_back({ticket, std::move(command)});
        return ticket;
    }

    void propose_steps(const state::commands::RunSteps& changes, WallTime wall) {
        step_tickets.emplace(propose(state::make_command(changes, wall, rng.next())), changes.run);
    }

    // --- evaluations

    void take_in(const std::shared_ptr<const model::Evaluation>& eval, Instant now, WallTime wall) {
        // Its plan and its steps are in the state, too.
        step_plans.forget(eval->id);
        if (is_restart(*eval)) {
            restarts.changed(*eval, snapshot, now);
            return;
        }
        switch (eval->status) {
            case model::EvalStatus::Pending:
                queue.forget(eval->id);
                broker.enqueue(eval, now, wall, broker_rank(snapshot, *eval));
                return;
            case model::EvalStatus::Blocked:
                broker.forget(eval->id);
                queue.block(*eval, now);
                return;
            case model::EvalStatus::Complete:
                // Everything is placed: what the job waited for before has no use any more.
                if (eval->failed_tg_allocs.empty()) {
                    queue.forget_job({eval->namespace_, eval->job_id});
                }
                [[fallthrough]];
            case model::EvalStatus::Failed:
            case model::EvalStatus::Canceled:
                broker.forget(eval->id);
                queue.forget(eval->id);
                return;
        }
        NL_UNREACHABLE();
    }

    void work(StateApplied& event, Instant now, WallTime wall) {
        // A contained failure may skip the event's destructor, and must not leak its snapshot.
        snapshot = std::move(event.snapshot);
        for (const state::Effects& effects : *event.effects) {
            applier.applied(effects);
            steps.applied(effects, snapshot);
            triggers.applied(effects, snapshot, now);
            rebalancer.applied(effects, now);
            replacements.applied(effects, snapshot, now);
            spares.applied(effects, snapshot);
            approvals.applied(effects, snapshot, now);
            for (const Uuid& node : volumes.applied(effects, snapshot)) {
                queue.capacity_changed(node);
            }
            for (const auto& eval : effects.evals) {
                take_in(eval, now, wall);
            }
            queue.applied(effects, now, wall);
            for (const state::NodeChange& change : effects.nodes) {
                node_changed(change, now);
                // A constraint may name a unique attribute, which the node's class leaves out.
                if (effects.command == state::CommandType::NodeRegister) {
                    coverage.node_changed(change.id, now);
                }
            }
            for (const state::AllocChange& change : effects.allocs) {
                if (change.waits_for_turn) {
                    changed_files_wait(change.id, now);
                }
                if (!change.deployment_id.is_nil() && !change.deleted) {
                    deployments.alloc_changed(
                        change.deployment_id, change.is_terminal || change.unhealthy, now
                    );
                }
            }
            if (!effects.allocs.empty()) {
                look_for_room(now);
            }
            for (const Uuid& deployment : effects.deployments) {
                deployments.changed(deployment, now);
            }
            for (const state::Change& change : effects.changes) {
                if (const auto node = state::newly_trusted_node(change)) {
                    queue.capacity_changed(*node);
                }
                if (change.table == state::TableId::Services) {
                    restarts.nudge(now);
                }
                if (change.table == state::TableId::PeriodicLaunches) {
                    periodic.changed(change.namespace_, change.key, snapshot, now, wall);
                }
                if (change.table == state::TableId::Jobs) {
                    periodic.changed(change.namespace_, change.key, snapshot, now, wall);
                    expiry.changed(change.namespace_, change.key, snapshot, now, wall);
                }
            }
        }
        streams.state_changed(*event.effects, at(now, wall));
    }

    void changed_files_wait(const Uuid& id, Instant now) {
        if (const auto alloc = snapshot.alloc(id)) {
            rollouts.waits(alloc->namespace_(), alloc->job_id(), now);
        }
    }

    void node_changed(const state::NodeChange& change, Instant now) {
        reach.changed(change);
        connection_events.changed(change.id, snapshot, now);
        const bool ready = change.after == model::NodeStatus::Ready;
        if (change.deleted || change.after == model::NodeStatus::Down) {
            heartbeats.forget(change.id);
            if (probes.is_silent(change.id) && streams.is_connected(change.id)) {
                // It may return in the same session, which nothing would report as a connection.
                reach.connected(change.id);
            }
            probes.forget(change.id);
        } else if (change.created || change.before != change.after) {
            heartbeats.expect(change.id, now);
        }
        if (!change.deleted && ready &&
            (change.created || change.before != change.after || change.capacity_changed ||
             change.eligibility_changed || change.drain_changed)) {
            queue.capacity_changed(change.id);
            coverage.node_changed(change.id, now);
        }
        if (change.drain_changed || change.capacity_changed || change.deleted) {
            drainer.changed(change.id, snapshot, now);
        }
    }

    /// Nodes that came or went since the last round.
    void follow_connections(Instant now, WallTime wall) {
        auto connections = streams.take_connections();
        for (const Uuid& id : probes.take_returned()) {
            connections.emplace_back(id, streams.is_connected(id));
        }
        for (const auto& [id, is_connected] : connections) {
            if (!is_connected) {
                probes.closed(id);
                reach.lost(id);
            }
            const bool is_back = is_connected && reach.connected(id);
            connection_events.changed(id, snapshot, now);
            if (!is_back) {
                continue;
            }
            queue.capacity_changed(id);
            const model::Node* node = snapshot.node(id);
            if (reach.take_skipped_node(id) && node != nullptr) {
                state::commands::EvalUpsert command;
                command.evals = node_evaluations(snapshot, *node, "node-update", wall, rng);
                if (!command.evals.empty()) {
                    propose(state::make_command(command, wall, rng.next()));
                }
            }
        }
        if (const auto told = connection_events.tick(snapshot, now); !told.events.empty()) {
            propose(state::make_command(told, wall, rng.next()));
        }
    }

    /// Which allocations should move takes long to find out: a worker does it beside the
    /// evaluations.
    void plan_moves(WallTime wall) {
        if (!rebalancer.take_plan_request()) {
            return;
        }
        model::Evaluation eval;
        eval.id = Uuid::random(rng);
        eval.type = "service";
        eval.triggered_by = model::kRebalancePlan;
        moves_token = kRebalanceTokens | next_ticket++;
        out.work.push_back(
            {moves_token,
             std::make_shared<const model::Evaluation>(std::move(eval)),
             snapshot,
             wall,
             rng.next(),
             applier.taken(),
             reach.list()}
        );
    }

    void on_eval_done(EvalDone done, Instant now) {
        if (done.token >= kRebalanceTokens) {
            if (done.token == moves_token && done.plan && done.plan->rebalance) {
                rebalancer.planned(std::move(*done.plan->rebalance), now);
            }
            return;
        }
        if (done.plan) {
            images.hold_back(*done.plan, snapshot, now);
        }
        delivery.done(std::move(done), now);
    }

    /// Evaluations the broker and the queue are done with, as one command.
    void settle_evals(Instant now, WallTime wall) {
        for (const auto& eval : queue.take_ready(now)) {
            broker.enqueue(eval, now, wall, broker_rank(snapshot, *eval));
        }
        EvalFinalizer::Ended ended{.canceled = broker.take_superseded(), .failed = broker.take_failed()};
        for (const auto& eval : queue.take_duplicates()) {
            ended.canceled.push_back(eval);
        }
        if (const auto command = eval_ends.take_command(
                std::move(ended), snapshot, Ticket{next_ticket}, now, wall, rng
            )) {
            propose(state::make_command(*command, wall, rng.next()));
        }
    }

    // --- nodes

    void on_missed(const std::vector<Uuid>& missed, Instant now, WallTime wall) {
        const auto command = missed_heartbeats(missed, snapshot, heartbeats, now, wall, rng);
        if (!command.nodes.empty()) {
            const Ticket ticket = propose(state::make_command(command, wall, rng.next()));
            lost_nodes[ticket] = missed;
        }
    }

    void start_spares(const std::vector<Uuid>& silent, WallTime wall) {
        for (const Uuid& id : silent) {
            reach.lost(id);
        }
        if (auto command = request_spares(snapshot, silent, wall, rng)) {
            propose(std::move(*command));
        }
    }

    void choose_probed_nodes(Instant now, WallTime wall) {
        if (const auto nodes = spares.take_nodes(snapshot, now)) {
            for (const Uuid& id : probes.watch(*nodes, now)) {
                streams.request_probes(id, probes.interval());
                if (!streams.is_connected(id)) {
                    probes.closed(id);
                    // The node of a dead leader never connects to the next one. Servers reach each
                    // other, so its machine need not respond first.
                    if (server_address_of(id)) {
                        probes.machine_is_reachable(id);
                    }
                }
            }
        }
        for (const Uuid& id : probes.take_machines_to_probe(now)) {
            const model::Node* node = snapshot.node(id);
            if (node == nullptr || node->status != model::NodeStatus::Ready || streams.is_connected(id)) {
                continue;
            }
            if (node->attributes.contains(model::kShuttingDownAttribute) && heartbeats.size() > 1) {
                probes.machine_shuts_down(id);
                start_spares({id}, wall);
            } else {
                out.probe_machines.push_back({id, server_address_of(id).value_or(node->http_addr)});
            }
        }
    }

    std::optional<std::string> server_address_of(const Uuid& id) const {
        const model::Node* node = snapshot.node(id);
        return node != nullptr && options.members ? server_on_machine(*node, options.members())
                                                  : std::nullopt;
    }

    // --- instances that are taken down on purpose

    /// One duty after the other: each sees what those before it have just decided.
    template <class Duty>
    void disrupt(Duty& duty, Instant now, WallTime wall) {
        Ticket last{};
        for (state::Command& command : duty.tick(snapshot, disruptions, now, wall, rng)) {
            last = propose(std::move(command));
        }
        disruptions.proposed(last);
    }

    void look_for_room(Instant now) {
        drainer.nudge(now);
        restarts.nudge(now);
        rollouts.nudge(now);
        replacements.nudge(now);
    }

    // --- one round

    void run(Instant now, WallTime wall) {
        follow_connections(now, wall);
        choose_probed_nodes(now, wall);
        broker.tick(now);
        if (disruptions.tick(now)) {
            look_for_room(now);
        }
        tick_duties(now, wall);
        follow_claims(now, wall);
        commit_plans(now, wall);
        broker.pause(snapshot.scheduler_config().pause_eval_broker);
        settle_evals(now, wall);
        delivery.feed(out.work, now, wall);
        for (const state::commands::RunSteps& changes : step_plans.take_left(broker)) {
            propose_steps(changes, wall);
        }
        // What an outcome gave back to the broker or the queue above.
        settle_evals(now, wall);
        serve_nodes(now, wall);
    }

    void tick_duties(Instant now, WallTime wall) {
        for (auto& command : deployments.tick(snapshot, now, wall, rng)) {
            deployment_tickets.insert(propose(std::move(command)));
        }
        for (auto& command : approvals.tick(snapshot, now, wall, rng)) {
            propose(std::move(command));
        }
        ImageFetches::Output fetches = images.tick(snapshot, now, wall, rng);
        for (state::Command& command : fetches.propose) {
            propose(std::move(command));
        }
        for (CallOpen& call : fetches.calls) {
            streams.call_open(std::move(call), at(now, wall));
        }
        for (StepsCommand& command : steps.tick(snapshot, now, wall, rng)) {
            if (auto* changes = std::get_if<state::commands::RunSteps>(&command)) {
                if (!step_plans.take(*changes, snapshot, broker, now, wall)) {
                    propose_steps(*changes, wall);
                }
            } else {
                const auto& ends = std::get<state::commands::DeploymentStatusSet>(command);
                propose(state::make_command(ends, wall, rng.next()));
            }
        }
        if (auto command = coverage.tick(snapshot, now, wall, rng)) {
            propose(std::move(*command));
        }
        disrupt(replacements, now, wall);
        disrupt(drainer, now, wall);
        disrupt(restarts, now, wall);
        for (CallOpen& call : restarts.take_calls()) {
            streams.call_open(std::move(call), at(now, wall));
        }
        disrupt(rollouts, now, wall);
        disrupt(rebalancer, now, wall);
        plan_moves(wall);
        for (auto& command : periodic.tick(snapshot, now, wall, rng)) {
            propose(std::move(command));
        }
        for (auto& command : queue.tick(now, wall, rng)) {
            propose(std::move(command));
        }
        for (auto& command : expiry.tick(snapshot, now, wall, rng)) {
            propose(std::move(command));
        }
        for (auto& command : triggers.tick(snapshot, now, wall, rng)) {
            propose(std::move(command));
        }
        for (auto& command : gc.tick(snapshot, now, wall)) {
            propose(std::move(command));
        }
    }

    void follow_claims(Instant now, WallTime wall) {
        VolumeClaims::Output claims = volumes.tick(snapshot, now, wall);
        for (const state::commands::CsiClaimsChange& change : claims.propose) {
            const Ticket ticket = propose(state::make_command(change, wall, rng.next()));
            volume_tickets[ticket] = {change.namespace_, change.id};
        }
        for (const std::uint64_t call : claims.stop) {
            streams.call_stop(call);
        }
        for (CallOpen& call : claims.open) {
            streams.call_open(std::move(call), at(now, wall));
        }
    }

    void commit_plans(Instant now, WallTime wall) {
        while (auto command = applier.take_command(
                   snapshot, Ticket{next_ticket}, wall, reach.missing(), &disruptions
               )) {
            const Ticket ticket = propose(state::make_command(*command, wall, rng.next()));
            disruptions.proposed(ticket);
            for (const state::commands::AcceptedPlan& plan : command->plans) {
                if (plan.steps) {
                    step_tickets.emplace(ticket, plan.steps->run);
                }
            }
        }
        for (const PlanOutcome& outcome : applier.take_outcomes()) {
            delivery.plan_ended(outcome, now);
        }
        for (const Uuid& node : applier.take_suspects()) {
            state::commands::NodeEligibilityUpdate command;
            command.node_id = node;
            command.eligibility = model::NodeEligibility::Ineligible;
            command.event = model::NodeEvent{
                .message =
                    "Node marked as ineligible for scheduling due to multiple plan "
                    "rejections",
                .subsystem = "Scheduler",
                .timestamp = wall
            };
            propose(state::make_command(command, wall, rng.next()));
        }
    }

    void serve_nodes(Instant now, WallTime wall) {
        streams.tick(at(now, wall));
        NodeStreams::Output streamed = streams.take_output();
        for (auto& [tag, command] : streamed.commands) {
            stream_tags[propose(std::move(command))] = tag;
        }
        for (NodeSend& send : streamed.send) {
            if (send.frame.allocs) {
                add_run_input(*send.frame.allocs, snapshot);
                add_gang_peers(*send.frame.allocs, snapshot);
            }
        }
        move_all(out.send, streamed.send);
        move_all(out.send_more, streamed.send_more);
        move_all(out.refuse, streamed.refuse);
        for (CallOutput& output : streamed.call_output) {
            if (VolumeClaims::owns_call(output.call)) {
                volumes.call_output(output);
            } else if (ImageFetches::owns_call(output.call)) {
                images.call_output(output);
            } else if (!Restarts::owns_call(output.call)) {
                out.call_output.push_back(std::move(output));
            }
        }
        for (CallFinished& finished : streamed.call_finished) {
            if (VolumeClaims::owns_call(finished.call)) {
                volumes.call_finished(finished, now);
            } else if (ImageFetches::owns_call(finished.call)) {
                images.call_finished(finished, now);
            } else if (Restarts::owns_call(finished.call)) {
                restarts.call_finished(finished, now);
            } else {
                out.call_finished.push_back(std::move(finished));
            }
        }
    }

    // --- events

    /// Answers of workers with tokens below `first_token` were asked for in an earlier term.
    void take(LeaderEvent& event, std::uint64_t first_token, Instant now, WallTime wall) {
        heartbeats.excuse_stall(now);
        const auto eval_done = [&](EvalDone& e) {
            if (e.token >= first_token) {
                on_eval_done(std::move(e), now);
            }
        };
        std::visit(
            Overloaded{
                [&](StateApplied& e) { work(e, now, wall); },
                [&](CommandResult& e) { on_result(e, now, wall); },
                [&](EvalDone& e) { eval_done(e); },
                [&](EvalsDone& e) { std::ranges::for_each(e.all, eval_done); },
                [&](NodeOpened& e) { streams.opened(e.session); },
                [&](NodeFrame& e) { streams.frame(e.session, std::move(e.frame), at(now, wall)); },
                [&](NodeMoreFrame& e) {
                    streams.more(e.session, std::move(e.frame), at(now, wall));
                },
                [&](NodeClosed& e) { streams.closed(e.session); },
                [&](CallOpen& e) { streams.call_open(std::move(e), at(now, wall)); },
                [&](CallGrant& e) { streams.call_grant(e.call, e.bytes); },
                [&](CallStop& e) { streams.call_stop(e.call); },
                [&](CallSend& e) { streams.call_input(e.call, std::move(e.data)); },
                [](BecameLeader&) {},
                [](LostLeadership&) {},
                [](WorkersChanged&) {},
                [&](RestartWritten& e) { restarts.changed(*e.eval, snapshot, now); },
                [&](MachineResponded& e) { probes.machine_is_reachable(e.node); },
                [&](MachineSilent& e) {
                    if (!streams.is_connected(e.node) && probes.machine_is_silent(e.node, now)) {
                        start_spares({e.node}, wall);
                    }
                },
                [&](Tick& e) {
                    const Instant checked_at = std::min(now, e.queued_at);
                    on_missed(heartbeats.take_missed(checked_at), now, wall);
                    start_spares(probes.take_silent(heartbeats.size(), checked_at), wall);
                },
            },
            event
        );
    }

    void on_result(const CommandResult& event, Instant now, WallTime wall) {
        applier.finished(event.ticket, event.result);
        if (disruptions.finished(event.ticket, event.result, now)) {
            look_for_room(now);
        }
        if (const auto tag = stream_tags.find(event.ticket); tag != stream_tags.end()) {
            const std::uint64_t value = tag->second;
            stream_tags.erase(tag);
            streams.finished(value, event.result, at(now, wall));
        }
        if (deployment_tickets.erase(event.ticket) > 0 && !event.result &&
            event.result.error().code != ErrorCode::FailedPrecondition &&
            event.result.error().code != ErrorCode::NotFound) {
            deployments.look_again(now);
        }
        const auto [first, last] = step_tickets.equal_range(event.ticket);
        for (auto step = first; step != last; step = step_tickets.erase(step)) {
            steps.finished(step->second, event.result.has_value(), snapshot, now);
        }
        if (const auto volume = volume_tickets.extract(event.ticket); !volume.empty()) {
            volumes.proposal_ended(volume.mapped(), event.result.has_value(), now);
        }
        eval_ends.finished(event.ticket, event.result, now);
        if (auto lost = lost_nodes.extract(event.ticket); !lost.empty() && !event.result) {
            // It could not be written down: the nodes get another while, then it is tried again.
            for (const Uuid& node : lost.mapped()) {
                heartbeats.heard(node, now);
            }
        }
    }

    Instant next_deadline() const {
        return std::min(
            {delivery.next_deadline(),
             eval_ends.next_deadline(),
             broker.next_deadline(),
             queue.next_deadline(),
             heartbeats.next_deadline(),
             connection_events.next_deadline(),
             deployments.next_deadline(),
             approvals.next_deadline(),
             images.next_deadline(),
             steps.next_deadline(),
             disruptions.next_deadline(),
             drainer.next_deadline(),
             restarts.next_deadline(),
             coverage.next_deadline(),
             rollouts.next_deadline(),
             replacements.next_deadline(),
             spares.next_deadline(),
             probes.next_deadline(),
             rebalancer.next_deadline(),
             periodic.next_deadline(),
             expiry.next_deadline(),
             triggers.next_deadline(),
             gc.next_deadline(),
             volumes.next_deadline(),
             streams.next_deadline()}
        );
    }

    const LeaderOptions& options;
    state::Snapshot snapshot;
    Term term;
    Rng rng;
    Broker broker;
    Heartbeats heartbeats;
    NodeProbes probes;
    NodeReachability reach;
    JobQueue queue{snapshot, reach};
    ConnectionEvents connection_events;
    PlanApplier applier;
    NodeStreams streams;
    Deployments deployments;
    Approvals approvals;
    ImageFetches images{options.deployments.keep_versions};
    Steps steps;
    Disruptions disruptions;
    Drainer drainer;
    SystemCoverage coverage;
    Restarts restarts;
    Rollouts rollouts;
    Replacements replacements;
    Spares spares;
    Rebalancer rebalancer;
    std::uint64_t moves_token{0};
    Periodic periodic;
    JobExpiry expiry;
    RunTriggers triggers;
    Gc gc;
    VolumeClaims volumes{options.open_variable};
    std::map<Ticket, VolumeClaims::Key> volume_tickets;
    std::uint64_t next_ticket{1};
    std::map<Ticket, std::uint64_t> stream_tags;
    std::map<Ticket, std::vector<Uuid>> lost_nodes;
    std::set<Ticket> deployment_tickets;
    StepPlans step_plans;
    EvalDelivery delivery{{options, snapshot, rng, broker, queue, applier, reach, step_plans}};
    EvalFinalizer eval_ends;
    /// The runs that a command changes.
    std::multimap<Ticket, Uuid> step_tickets;
    LeaderEffects out;
};

Leader::Leader(LeaderOptions options) : options_(std::move(options)) {}
Leader::~Leader() = default;

LeaderEffects Leader::on(LeaderEvent event, Instant now, WallTime wall) {
    LeaderEffects effects;
    const auto not_leading = [&](SessionId session) {
        effects.refuse.push_back({session, {ErrorCode::NotLeader, "this server is not the leader"}});
    };
    std::visit(
        Overloaded{
            [&](BecameLeader& e) {
                NL_ASSERT(duties_ == nullptr);
                duties_ = std::make_unique<Duties>(options_, std::move(e), now, wall);
                // Answers to what an earlier term asked are known by their older numbers.
                duties_->next_ticket = next_ticket_;
                duties_->broker.begin_tokens(first_token_);
            },
            [&](LostLeadership&) {
                if (duties_ != nullptr) {
                    next_ticket_ = duties_->next_ticket;
                    first_token_ = duties_->broker.next_token();
                    duties_.reset();
                }
                for (const SessionId session : std::exchange(sessions_, {})) {
                    not_leading(session);
                }
                for (const std::uint64_t call : std::exchange(calls_, {})) {
                    effects.call_finished.push_back(
                        {call, fail(ErrorCode::NotLeader, "this server is no longer the leader")}
                    );
                }
            },
            [&](NodeOpened& e) {
                if (duties_ == nullptr) {
                    not_leading(e.session);
                } else {
                    sessions_.insert(std::ranges::upper_bound(sessions_, e.session), e.session);
                }
            },
            [&](NodeClosed& e) { erase_session(sessions_, e.session); },
            [&](CallOpen& e) {
                if (duties_ == nullptr) {
                    effects.call_finished.push_back(
                        {e.call, fail(ErrorCode::NotLeader, "this server is not the leader")}
                    );
                } else {
                    calls_.insert(e.call);
                }
            },
            [&](CallStop& e) { calls_.erase(e.call); },
            [&](WorkersChanged& e) { options_.workers = e.workers; },
            [](auto&) {},  // The rest matters only while this server leads.
        },
        event
    );
    if (duties_ != nullptr) {
        duties_->take(event, first_token_, now, wall);
        duties_->run(now, wall);
        effects.append(std::exchange(duties_->out, {}));
    }
    for (const NodeRefuse& refused : effects.refuse) {
        erase_session(sessions_, refused.session);
    }
    for (const CallFinished& finished : effects.call_finished) {
        calls_.erase(finished.call);
    }
    return effects;
}

Instant Leader::next_deadline() const {
    return duties_ == nullptr ? Instant::max() : duties_->next_deadline();
}

std::shared_ptr<const QueueReport> Leader::queue(const QueueQuery& query) const {
    return duties_ == nullptr ? nullptr
                              : std::make_shared<const QueueReport>(duties_->queue.report(query));
}

std::vector<std::shared_ptr<const model::Evaluation>> Leader::restarts(
    const std::string& namespace_, const std::string& job
) const {
    return duties_ == nullptr ? std::vector<std::shared_ptr<const model::Evaluation>>()
                              : duties_->restarts.in_memory(duties_->snapshot, {namespace_, job});
}

void Leader::check_invariants() const {
    if (duties_ != nullptr) {
        duties_->replacements.check_invariants(duties_->snapshot);
    }
}

LeaderStatus Leader::status() const {
    LeaderStatus s;
    if (duties_ == nullptr) {
        return s;
    }
    s.leading = true;
    s.term = duties_->term;
    s.broker = duties_->broker.status();
    s.blocked = duties_->queue.size();
    s.placed_by_retry = duties_->queue.placed_by_retry();
    s.plans_waiting = duties_->applier.waiting();
    s.plans_in_flight = duties_->applier.in_flight();
    s.plans_accepted = duties_->applier.plans_accepted();
    s.placements_rejected = duties_->applier.placements_rejected();
    s.heartbeats = duties_->heartbeats.size();
    s.sessions = duties_->streams.sessions();
    s.calls = duties_->streams.calls();
    return s;
}

}  // namespace nl::server
