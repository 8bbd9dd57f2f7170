#pragma once
// A whole cluster without Raft, disk or network, in virtual time: a store, the leader with its
// duties, the scheduler run inline, and nodes that speak the node protocol and do as they are told.
// Used by tests to drive jobs through their lives.

#include "base/rng.h"
#include "model/runs/node_faults.h"
#include "protocol/node_session.h"
#include "sched/scheduler.h"
#include "sched/testing/world.h"
#include "server/leader.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/store.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::server::testing {

/// What becomes of an allocation on its node.
struct FakeFate {
    /// Its task ends by itself after this long.
    std::optional<Duration> ends_after;
    model::AllocClientStatus ends_with{model::AllocClientStatus::Failed};
    /// Its node finds it healthy after min_healthy_time; otherwise unhealthy at its deadline.
    bool healthy{true};
    /// What it gives to later steps of its run if it ends well.
    ValueMap values{};
    /// If it fails, this fault of its node is the reason.
    std::string node_fault{};
};

/// An allocation on a node, as a client would run and judge it.
struct FakeTask {
    model::AllocClientStatus status{model::AllocClientStatus::Running};
    WallTime started;
    WallTime ended;
    std::optional<Instant> ends;
    model::AllocClientStatus ends_with{};
    Uuid deployment;
    std::optional<Instant> judged;
    bool verdict{true};
    std::optional<bool> healthy;
    WallTime healthy_at;
    /// It was found healthy once; an update in place does not change that.
    bool was_healthy{false};
    ValueMap values{};
    /// It ended, and its node waits before it starts it once more.
    bool between_tries{false};
    /// The node ended it at the servers' request.
    bool was_killed{false};
    std::string node_fault{};
};

/// A node that starts what it is given at once and reports it.
struct FakeNode {
    model::Node node;
    SessionId session;
    bool connected{false};
    /// Does not answer, as after a power cut.
    bool silent{false};
    /// The direction in which frames are lost.
    enum class Partition : std::uint8_t { None, ToLeader, FromLeader };
    Partition partition{Partition::None};
    bool registered{false};
    Duration ttl;
    Instant next_beat = Instant::max();
    /// When it tries again after it was refused.
    Instant comes_again = Instant::max();
    std::uint64_t sequence{0};
    std::set<Uuid> running;
    std::map<Uuid, FakeTask> tasks;
    /// Tasks end at once with this instead of running.
    std::optional<model::AllocClientStatus> ends_with;
    std::uint64_t frames{0};
};

/// Nodes that somebody else drives, in the same virtual time: they speak with the leader through
/// Cluster::post and take what is sent to their sessions.
class Guests {
public:
    Guests() = default;
    Guests(const Guests&) = delete;
    Guests& operator=(const Guests&) = delete;
    virtual ~Guests() = default;
    virtual void take(const LeaderEffects& effects) = 0;
    virtual Instant next_deadline() const = 0;
    virtual void tick() = 0;
};

class Cluster {
public:
    explicit Cluster(LeaderOptions options = {}) : leader_(std::move(options)) {}

    SessionId new_session() { return SessionId{++last_session_}; }
    /// Something that reaches the leader with the next round.
    void post(LeaderEvent event) { queue_.push_back(std::move(event)); }

    void lead() {
        // As in an agent, the leader's services start only from the floor on.
        if (state::feature_level(store_.snapshot()) < state::kFloorLevel) {
            const state::commands::ClusterMetaSet raise{.feature_level = state::kFloorLevel};
            static_cast<void>(apply(state::make_command(raise, wall), std::nullopt));
        }
        handle(BecameLeader{store_.snapshot(), Term{++term_}, term_ * 77});
        settle();
    }
    /// The leader dies with everything it had in memory.
    void lose_leader() {
        queue_.clear();
        // Of what is on its way through the log some is committed, from the oldest on.
        for (std::size_t kept = log_.empty() ? 0 : rng_.below(log_.size() + 1); kept > 0; --kept) {
            static_cast<void>(apply(log_.front().command, std::nullopt));
            log_.pop_front();
        }
        log_.clear();
        handle(LostLeadership{});
        settle();
        for (auto& [id, node] : nodes_) {
            node.connected = false;
            node.registered = false;
        }
    }
    /// The same, and the same state gets a new one.
    void fail_over() {
        lose_leader();
        lead();
        for (auto& [id, node] : nodes_) {
            if (!node.silent) {
                connect(node);
            }
        }
        settle();
    }

    /// Runs `operator snapshot save`.
    Bytes save() {
        Bytes out;
        const auto saved = state::Store::save(store_.snapshot(), [&](BytesView chunk) {
            out += chunk;
            return Result<void>();
        });
        NL_ASSERT(saved.has_value());
        return out;
    }
    /// Runs `operator snapshot restore`.
    void restore(BytesView saved) {
        lose_leader();
        auto loaded = state::Store::load([&](std::size_t max) -> Result<Bytes> {
            const Bytes chunk(saved.substr(0, max));
            saved.remove_prefix(chunk.size());
            return chunk;
        });
        NL_ASSERT(loaded.has_value());
        store_ = std::move(*loaded);
        store_.replaced(++index_);
        fail_over();
    }

    FakeNode& add_node(const model::Node& node) {
        FakeNode& fake = nodes_[node.id];
        fake.node = node;
        connect(fake);
        settle();
        return fake;
    }
    void connect(FakeNode& node) {
        node.session = new_session();
        node.connected = true;
        queue_.emplace_back(NodeOpened{node.session});
        protocol::NodeToServer hello;
        hello.hello =
            protocol::NodeHello{.protocol = protocol::kNodeProtocolVersion, .node = node.node};
        queue_.emplace_back(NodeFrame{node.session, std::move(hello)});
    }
    /// Cut off: what it runs goes on.
    void silence(FakeNode& node) { node.silent = true; }
    /// Without power: what it runs is gone, and failed when it is back.
    void crash(FakeNode& node) {
        node.silent = true;
        for (auto& [id, task] : node.tasks) {
            if (!model::is_terminal(task.status)) {
                end_task(node, id, task, model::AllocClientStatus::Failed);
            }
        }
    }
    /// Its tasks were started anew meanwhile, as by their restart policy.
    void restart_tasks(FakeNode& node) {
        for (auto& [id, task] : node.tasks) {
            task.started = wall;
        }
    }
    void wake(FakeNode& node) {
        node.silent = false;
        queue_.emplace_back(NodeClosed{node.session});
        connect(node);
        settle();
    }

    template <class Body>
    Result<void> command(const Body& body) {
        const auto effects = apply(state::make_command(body, wall, rng_.next()), std::nullopt);
        settle();
        return effects;
    }
    /// A command already made.
    Result<void> commit(const state::Command& made) {
        const auto effects = apply(made, std::nullopt);
        settle();
        return effects;
    }
    void run_job(model::Job job) {
        job.submit_time = wall.unix_ns;
        model::Evaluation eval;
        eval.id = Uuid::random(rng_);
        eval.namespace_ = job.namespace_;
        eval.job_id = job.id;
        eval.type = job.type;
        eval.priority = job.priority;
        eval.triggered_by = "job-register";
        eval.status = model::EvalStatus::Pending;
        state::commands::JobRegister registration;
        const bool waits = job.parameterized_job &&
                           (!job.dispatched || job.parameterized_job->max_parallel > 0);
        if (!job.periodic && !waits) {
            registration.eval = std::move(eval);
        }
        registration.job = std::make_shared<const model::Job>(std::move(job));
        static_cast<void>(command(registration));
    }
    /// The node says that an allocation ended.
    void end_alloc(FakeNode& node, const Uuid& alloc, model::AllocClientStatus status) {
        FakeTask& task = node.tasks[alloc];
        end_task(node, alloc, task, status);
        report(node, {alloc});
        settle();
    }

    /// The node says that the allocation's task failed and is to be started again there.
    void fail_try(FakeNode& node, const Uuid& alloc) {
        node.tasks[alloc].between_tries = true;
        report(node, {alloc});
        settle();
    }

    /// Lets time pass; everything that is due happens in order.
    void advance(Duration span) {
        const Instant end = now + span;
        settle();
        leader_.check_invariants();
        while (true) {
            Instant next = leader_.next_deadline();
            for (const auto& [id, node] : nodes_) {
                if (node.registered && !node.silent) {
                    next = std::min(next, node.next_beat);
                }
                next = std::min({next, next_of_tasks(node), node.comes_again});
            }
            if (guests != nullptr) {
                next = std::min(next, guests->next_deadline());
            }
            if (!log_.empty()) {
                next = std::min(next, log_.front().due);
            }
            if (next > end) {
                break;
            }
            pass(std::max(next, now + milliseconds(1)));
            commit_due();
            if (guests != nullptr) {
                guests->tick();
            }
            for (auto& [id, node] : nodes_) {
                run_tasks(node);
                if (node.comes_again <= now) {
                    node.comes_again = Instant::max();
                    if (!node.silent && !node.connected) {
                        connect(node);
                    }
                }
                if (node.registered && !node.silent && node.next_beat <= now) {
                    node.next_beat = now + node.ttl / 3;
                    protocol::NodeToServer beat;
                    beat.heartbeat = protocol::NodeHeartbeat{++node.sequence};
                    queue_.emplace_back(NodeFrame{node.session, std::move(beat)});
                }
            }
            handle(Tick{});
            settle();
        }
        if (end > now) {
            pass(end);
        }
    }

    state::Snapshot snapshot() { return store_.snapshot(); }
    std::vector<Uuid> live(const std::string& job) {
        std::vector<Uuid> out;
        const state::Snapshot s = store_.snapshot();
        for (const state::AllocView alloc : s.allocs_of_job("default", job)) {
            if (!alloc.terminal()) {
                out.push_back(alloc.id());
            }
        }
        return out;
    }
    FakeNode& node_of(const Uuid& alloc) {
        const state::Snapshot s = store_.snapshot();
        return nodes_.at(s.alloc(alloc)->node_id());
    }
    std::map<Uuid, FakeNode>& nodes() { return nodes_; }
    LeaderStatus status() const { return leader_.status(); }
    std::shared_ptr<const QueueReport> queue(const QueueQuery& query) const {
        return leader_.queue(query);
    }
    auto restarts(const std::string& job) const { return leader_.restarts("default", job); }
    /// What becomes of an allocation; by default it runs for ever and is healthy.
    std::function<FakeFate(const model::Allocation&, const model::Job&)> fate;
    /// Looks at every state there is.
    std::function<void(const state::Snapshot&)> watch;
    /// What a worker gets wrong.
    std::function<void(model::Plan&)> tamper;
    /// Proposals that shall be lost on their way.
    std::function<bool(const state::Command&)> lose;
    /// How long the leader's proposals take through the log; by default they are applied at once.
    std::function<Duration()> log_delay;
    Guests* guests{nullptr};

    std::vector<MachineProbe> machine_probes;
    /// Evaluations that workers had.
    std::size_t scheduled{0};
    Instant now{1'000'000'000};
    WallTime wall{1'700'000'000'000'000'000};

private:
    /// A proposal on its way through the log.
    struct Proposed {
        Instant due;
        state::Command command;
        Ticket ticket;
    };

    bool has_plan_in_log(const model::Evaluation& eval) const {
        return std::ranges::any_of(log_, [&](const Proposed& entry) {
            return entry.command.type == state::CommandType::PlanResults &&
                   std::ranges::any_of(
                       decode<state::commands::PlanResults>(entry.command.body.bytes)->plans,
                       [&](const state::commands::AcceptedPlan& plan) {
                           return plan.namespace_ == eval.namespace_ && plan.job_id == eval.job_id;
                       }
                   );
        });
    }
    void commit_due() {
        while (!log_.empty() && log_.front().due <= now) {
            const Proposed entry = std::move(log_.front());
            log_.pop_front();
            static_cast<void>(apply(entry.command, entry.ticket));
            settle();
        }
    }
    void pass(Instant to) {
        wall = wall + (to - now);
        now = to;
    }
    void handle(LeaderEvent event) { carry_out(leader_.on(std::move(event), now, wall)); }

    Result<void> apply(const state::Command& command, std::optional<Ticket> ticket) {
        auto effects = std::make_shared<std::vector<state::Effects>>();
        effects->push_back(store_.apply(++index_, command));
        const Result<void> result = effects->front().result;
        if (watch) {
            watch(store_.snapshot());
        }
        queue_.emplace_back(StateApplied{effects, store_.snapshot()});
        if (ticket) {
            queue_.emplace_back(CommandResult{
                *ticket,
                result ? Result<Index>(index_) : Result<Index>(std::unexpected(result.error()))
            });
        }
        return result;
    }

    bool is_cut_off(const LeaderEvent& event) const {
        const auto* frame = std::get_if<NodeFrame>(&event);
        return frame != nullptr && std::ranges::any_of(nodes_, [&](const auto& entry) {
                   return entry.second.partition == FakeNode::Partition::ToLeader &&
                          entry.second.session == frame->session;
               });
    }

    void settle() {
        std::size_t steps = 0;
        while (!queue_.empty()) {
            LeaderEvent event = std::move(queue_.front());
            queue_.pop_front();
            if (!is_cut_off(event)) {
                handle(std::move(event));
            }
            NL_ASSERT(++steps < 200'000);
        }
    }

    void carry_out(LeaderEffects effects) {
        for (LeaderProposal& proposal : effects.propose) {
            if (lose && lose(proposal.command)) {
                queue_.emplace_back(CommandResult{
                    proposal.ticket,
                    fail(ErrorCode::Timeout, "the command was not committed in time")
                });
                continue;
            }
            // Through the codec, as the log does it.
            const auto command = decode<state::Command>(encode(proposal.command));
            NL_ASSERT(command.has_value());
            if (log_delay) {
                const Instant before = log_.empty() ? now : log_.back().due;
                log_.push_back({std::max(before, now + log_delay()), *command, proposal.ticket});
                continue;
            }
            static_cast<void>(apply(*command, proposal.ticket));
        }
        std::ranges::copy(effects.probe_machines, std::back_inserter(machine_probes));
        scheduled += effects.work.size();
        for (const EvalWork& work : effects.work) {
            // A scheduler that does not see the job's last plan would repeat its placements.
            NL_ASSERT(!has_plan_in_log(*work.eval));
            model::Plan plan = sched::schedule(
                {.eval = *work.eval,
                 .snapshot = work.snapshot,
                 .now = work.wall,
                 .rng = Rng(work.seed),
                 .taken = *work.taken,
                 .unreachable = *work.unreachable,
                 .steps = work.steps == nullptr ? std::span<const model::RunStep>() : *work.steps,
                 .turn = work.turn.get()}
            );
            if (tamper) {
                tamper(plan);
            }
            queue_.emplace_back(EvalDone{work.token, std::move(plan)});
        }
        for (NodeSend& send : effects.send) {
            for (auto& [id, node] : nodes_) {
                if (node.session == send.session && node.connected && !node.silent &&
                    node.partition != FakeNode::Partition::FromLeader) {
                    receive(node, send.frame);
                }
            }
        }
        if (guests != nullptr) {
            guests->take(effects);
        }
        for (const NodeRefuse& refuse : effects.refuse) {
            for (auto& [id, node] : nodes_) {
                if (node.session == refuse.session) {
                    node.connected = false;
                    node.registered = false;
                    node.comes_again = now + seconds(1);
                }
            }
        }
    }

    void receive(FakeNode& node, const protocol::ServerToNode& frame) {
        ++node.frames;
        if (frame.registered) {
            node.registered = true;
            node.ttl = frame.registered->heartbeat_ttl;
            node.next_beat = now + node.ttl / 3;
        }
        if (frame.heartbeat_ack) {
            const protocol::HeartbeatAck& ack = *frame.heartbeat_ack;
            node.ttl = ack.heartbeat_ttl.ns > 0 ? ack.heartbeat_ttl : node.ttl;
            if (ack.probe_interval.ns > 0) {
                node.next_beat = std::min(node.next_beat, now + ack.probe_interval);
            }
        }
        if (!frame.allocs) {
            return;
        }
        for (const Uuid& gone : frame.allocs->removed) {
            node.tasks.erase(gone);
            node.running.erase(gone);
        }
        std::vector<Uuid> news;
        for (const protocol::PushedAlloc& pushed : frame.allocs->changed) {
            const model::Allocation& alloc = pushed.alloc;
            const auto known = node.tasks.find(alloc.id);
            if (model::is_terminal(alloc.client_status)) {
                // Written off or told before; a task that still runs is stopped.
                if (known != node.tasks.end() && !model::is_terminal(known->second.status)) {
                    end_task(node, alloc.id, known->second, model::AllocClientStatus::Complete);
                    known->second.was_killed = true;
                    news.push_back(alloc.id);
                }
                continue;
            }
            if (alloc.desired_status != model::AllocDesiredStatus::Run) {
                FakeTask& task = node.tasks[alloc.id];
                if (!model::is_terminal(task.status)) {
                    end_task(node, alloc.id, task, model::AllocClientStatus::Complete);
                    task.was_killed = true;
                }
                news.push_back(alloc.id);
                continue;
            }
            if (known == node.tasks.end()) {
                const model::Job& job = *frame.allocs->jobs.at(pushed.job - 1);
                begin_task(node, alloc, job);
                news.push_back(alloc.id);
                continue;
            }
            if (known->second.deployment != alloc.deployment_id) {
                known->second.healthy.reset();
                judge_later(alloc, *frame.allocs->jobs.at(pushed.job - 1), known->second);
            }
            // What was said while nobody led is said again.
            const auto& told = alloc.deployment_status;
            const bool is_asked = !alloc.deployment_id.is_nil() || known->second.healthy == true;
            const bool untold = known->second.healthy.has_value() && is_asked &&
                                (!told || told->healthy != known->second.healthy);
            if (known->second.status != alloc.client_status || untold) {
                news.push_back(alloc.id);
            }
        }
        if (!news.empty()) {
            report(node, news);
        }
    }

    void begin_task(FakeNode& node, const model::Allocation& alloc, const model::Job& job) {
        FakeTask& task = node.tasks[alloc.id];
        task.started = wall;
        node.running.insert(alloc.id);
        if (node.ends_with) {
            end_task(node, alloc.id, task, *node.ends_with);
            return;
        }
        const FakeFate fated = fate ? fate(alloc, job) : FakeFate{};
        task.verdict = fated.healthy;
        task.ends_with = fated.ends_with;
        task.values = fated.values;
        task.node_fault = fated.node_fault;
        if (fated.ends_after) {
            task.ends = now + *fated.ends_after;
        }
        judge_later(alloc, job, task);
    }

    void judge_later(const model::Allocation& alloc, const model::Job& job, FakeTask& task) {
        task.deployment = alloc.deployment_id;
        task.judged.reset();
        for (const model::TaskGroup& group : job.task_groups) {
            if (group.name == alloc.task_group && group.update && !task.deployment.is_nil() &&
                group.update->health_check != "manual") {
                task.judged = now + (task.verdict ? group.update->min_healthy_time
                                                  : group.update->healthy_deadline);
            } else if (group.name == alloc.task_group && task.deployment.is_nil() &&
                       group.type == "service") {
                // Later steps wait for it.
                task.judged = now + seconds(1);
            } else if (group.name == alloc.task_group && task.deployment.is_nil() && group.migrate &&
                       job.type == "service") {
                task.judged = now + (task.verdict ? group.migrate->min_healthy_time
                                                  : group.migrate->healthy_deadline);
            }
        }
    }

    void end_task(
        FakeNode& node, const Uuid& id, FakeTask& task, model::AllocClientStatus status
    ) {
        node.running.erase(id);
        task.status = status;
        task.ended = wall;
        task.ends.reset();
        task.judged.reset();
        if (status == model::AllocClientStatus::Failed && !task.deployment.is_nil() &&
            !task.healthy) {
            task.healthy = false;
            task.healthy_at = wall;
        }
    }

    static Instant next_of_tasks(const FakeNode& node) {
        Instant next = Instant::max();
        for (const auto& [id, task] : node.tasks) {
            next = std::min({next, task.ends.value_or(next), task.judged.value_or(next)});
        }
        return next;
    }

    void run_tasks(FakeNode& node) {
        std::vector<Uuid> news;
        for (auto& [id, task] : node.tasks) {
            if (task.judged && *task.judged <= now) {
                task.judged.reset();
                task.healthy = task.verdict;
                task.was_healthy |= task.verdict;
                task.healthy_at = wall;
                news.push_back(id);
            }
            if (task.ends && *task.ends <= now) {
                end_task(node, id, task, task.ends_with);
                news.push_back(id);
            }
        }
        if (!news.empty() && node.registered) {
            report(node, news);
        }
    }

    /// Says how the allocations are, if anybody listens.
    void report(FakeNode& node, const std::vector<Uuid>& news) {
        if (node.silent) {
            return;
        }
        const state::Snapshot known_state = store_.snapshot();
        protocol::NodeToServer frame;
        frame.statuses = protocol::StatusBatch{.sequence = ++node.sequence};
        for (const Uuid& id : news) {
            const FakeTask& fake = node.tasks.at(id);
            model::AllocStatus s;
            s.alloc_id = id;
            s.client_status = fake.status;
            const bool done = model::is_terminal(fake.status);
            model::TaskState task;
            task.state = done ? "dead" : fake.between_tries ? "pending" : "running";
            task.restarts = fake.between_tries ? 1 : 0;
            task.failed = fake.status == model::AllocClientStatus::Failed;
            task.started_at = fake.started;
            task.finished_at = done ? fake.ended : WallTime{};
            if (fake.status == model::AllocClientStatus::Complete) {
                task.events.emplace_back().type = fake.was_killed ? "Killed" : "Terminated";
            }
            if (task.failed && !fake.node_fault.empty()) {
                task.events.emplace_back().details[model::kNodeFaultDetail] = fake.node_fault;
            }
            s.task_states["t"] = task;
            s.modify_time = wall.unix_ns;
            if (fake.status == model::AllocClientStatus::Complete) {
                s.values = fake.values;
            }
            if (const auto known = known_state.alloc(id);
                known && known->open_sequence() != nullptr && done && !fake.was_killed) {
                s.sequence = model::SequenceReport{.began = fake.started};
                s.sequence->passed.resize(known->open_sequence()->length - 1);
            }
            if (fake.healthy) {
                s.deployment_status = model::AllocDeploymentStatus{
                    .healthy = fake.healthy, .timestamp = fake.healthy_at
                };
            }
            // Nothing here takes changed files: what was said of them stands.
            if (const auto known = known_state.alloc(id); known && !done) {
                s.rollout = known->details().rollout;
            }
            frame.statuses->statuses.push_back(std::move(s));
        }
        queue_.emplace_back(NodeFrame{node.session, std::move(frame)});
    }

    state::Store store_;
    Leader leader_;
    Index index_{10};
    std::uint64_t term_{0};
    std::uint64_t last_session_{0};
    Rng rng_{5};
    std::deque<LeaderEvent> queue_;
    std::deque<Proposed> log_;
    std::map<Uuid, FakeNode> nodes_;
};

}  // namespace nl::server::testing
