#include "agent/scheduling/scheduler_pool.h"

#include "agent/consensus/level_floor.h"
#include "base/contain.h"
#include "base/fault_injection.h"
#include "base/in_progress.h"
#include "io/clock.h"
#include "io/log.h"
#include "sched/assemble.h"
#include "sched/pass_cost.h"
#include "sched/scheduler.h"
#include "sched/turn.h"
#include "telemetry/registry.h"
#include "telemetry/traces/command_trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Longer than any pass, but shorter than the broker's timeout.
constexpr Duration kScheduleTimeout = seconds(30);
/// Shorter passes are done by the thread that hands them out: waking a worker takes as long.
constexpr Duration kAtOnceMax = microseconds(50);
/// Shorter passes wait for a worker of this server: encoding, sending and decoding take as long.
constexpr Duration kRemotePassMin = microseconds(200);

/// The leader's request (docs/formats/transport.md, "schedule").
struct ScheduleRequest {
    model::Evaluation eval;
    /// The minimum state index to schedule from.
    Index index;
    WallTime wall;
    std::uint64_t seed{0};
    std::vector<sched::NodeTaken> taken{};
    std::vector<Uuid> unreachable{};
    Box<sched::Turn> turn{};
    NL_FIELDS(
        ScheduleRequest,
        (1, eval),
        (2, index),
        (3, wall),
        (4, seed),
        (5, taken),
        (6, unreachable),
        (7, turn)
    )
};
struct ScheduleAnswer {
    /// A model::Plan without its job.
    Blob plan;
    bool has_job{false};
    std::uint64_t job_version{0};
    NL_FIELDS(ScheduleAnswer, (1, plan), (2, has_job), (3, job_version))
};

/// Decodes the plan and attaches its job from local state. Errors: Unavailable if the other server
/// was ahead.
Result<model::Plan> plan_of(
    const ScheduleAnswer& response, const model::Evaluation& eval, const state::Snapshot& snapshot
) {
    NL_TRY(auto plan, decode<model::Plan>(response.plan.bytes));
    if (response.has_job) {
        plan.job = snapshot.job(eval.namespace_, eval.job_id);
        if (plan.job != nullptr && plan.job->version != response.job_version) {
            plan.job = snapshot.job_version(eval.namespace_, eval.job_id, response.job_version);
        }
        if (plan.job == nullptr) {
            return fail(
                ErrorCode::Unavailable,
                "the plan refers to a job version that this server has not applied yet"
            );
        }
    }
    return plan;
}

/// A bug in the scheduler fails one evaluation. The evaluation is durable, so otherwise every new
/// leader would run it and stop.
model::Plan schedule_contained(const sched::Input& input) {
    if (ids_that_keep_crashing(WorkKind::Evaluation).contains(input.eval.id)) {
        io::log_error("server", "evaluation {} keeps crashing this server", input.eval.id);
        return sched::Assembly::refuse(
            input,
            "the evaluation crashed a server repeatedly; see crashes.log in its data directory"
        );
    }
    const InProgress marker(WorkKind::Evaluation, input.eval.id);
    auto plan = contain("evaluation", [&input] {
        fault_point("evaluation", input.eval.job_id);
        return sched::schedule(input);
    });
    return plan ? std::move(*plan) : sched::Assembly::refuse(input, plan.error().message);
}

/// Measured as Nomad's workers are, by the type of the evaluation.
model::Plan timed_schedule(const sched::Input& input) {
    const Instant start_time = io::now();
    const telemetry::Step step(telemetry::trace_of_evaluation(input.eval.id), "schedule");
    model::Plan plan = schedule_contained(input);
    telemetry::registry()
        .timer("nomad.nomad.worker.invoke_scheduler." + input.eval.type)
        .add(io::now() - start_time);
    return plan;
}

model::Plan plan_for(const server::EvalWork& work) {
    return timed_schedule(
        {.eval = *work.eval,
         .snapshot = work.snapshot,
         .now = work.wall,
         .rng = Rng(work.seed),
         .taken = *work.taken,
         .unreachable = *work.unreachable,
         .steps = work.steps == nullptr ? std::span<const model::RunStep>() : *work.steps,
         .turn = work.turn.get()}
    );
}

}  // namespace

SchedulerPool::SchedulerPool(std::size_t workers, Parts parts) : parts_(std::move(parts)) {
    for (std::size_t i = 0; i < workers; ++i) {
        workers_.push_back(std::make_unique<io::EventLoop>(
            io::EventLoop::Options{.name = fmt::format("sched-{}", i)}
        ));
        workers_.back()->start();
    }
}

SchedulerPool::~SchedulerPool() {
    stop();
}

void SchedulerPool::stop() {
    for (const auto& worker : workers_) {
        worker->stop();
    }
}

std::size_t SchedulerPool::workers_for(const server::EvalWork& work) const {
    const bool may = kinds_.empty() || kinds_.contains(work.eval->type);
    return may ? std::min(active_, workers_.size()) : 0;
}

std::optional<server::EvalDone> SchedulerPool::try_run_inline(const server::EvalWork& work) const {
    if (workers_for(work) == 0 || sched::expected_pass(*work.eval, work.snapshot) > kAtOnceMax) {
        return {};
    }
    return server::EvalDone{.token = work.token, .plan = plan_for(work)};
}

void SchedulerPool::run(server::EvalWork work) {
    const std::size_t active = workers_for(work);
    if (active == 0 && work.steps != nullptr) {
        // Other servers lack these steps. Fail the attempt so that any server can retry without
        // them.
        parts_.leader_loop.must_post([this, token = work.token] {
            parts_.handle(server::EvalDone{
                .token = token,
                .plan = fail(
                    ErrorCode::Unavailable,
                    "no local scheduler worker is enabled for this evaluation"
                )
            });
        });
        return;
    }
    if (active == 0 || (busy_here_ >= active && work.steps == nullptr &&
                        sched::expected_pass(*work.eval, work.snapshot) >= kRemotePassMin)) {
        for (OtherServer& other : others_) {
            if (other.busy < other.server.count) {
                run_remotely(other, std::move(work));
                return;
            }
        }
    }
    if (active > 0) {
        run_here(std::move(work), active);
    } else {
        held_.push_back(std::move(work));
    }
}

void SchedulerPool::run_here(server::EvalWork work, std::size_t active) {
    ++busy_here_;
    io::EventLoop* chosen = workers_[next_worker_++ % active].get();
    for (std::size_t i = 0; i < active; ++i) {
        if (workers_[i]->queued() < chosen->queued()) {
            chosen = workers_[i].get();
        }
    }
    chosen->must_post([this, w = std::move(work)]() mutable {
        model::Plan plan = plan_for(w);
        parts_.leader_loop.run_or_post([this, token = w.token, p = std::move(plan)]() mutable {
            --busy_here_;
            parts_.handle(server::EvalDone{.token = token, .plan = std::move(p)});
        });
    });
}

void SchedulerPool::run_remotely(OtherServer& other, server::EvalWork work) {
    ++other.busy;
    ++sent_to_others_;
    const ScheduleRequest request{
        .eval = *work.eval,
        .index = work.snapshot.index(),
        .wall = work.wall,
        .seed = work.seed,
        .taken = *work.taken,
        .unreachable = *work.unreachable,
        .turn = work.turn == nullptr ? Box<sched::Turn>() : Box<sched::Turn>(*work.turn)
    };
    parts_.peers.call_unary(
        {.address = other.server.address,
         .method = kMethod,
         .request = encode(request),
         .timeout = kScheduleTimeout},
        [this, id = other.server.id, w = std::move(work)](Result<Bytes> data) mutable {
            Result<model::Plan> plan = [&]() -> Result<model::Plan> {
                NL_TRY(const Bytes bytes, std::move(data));
                NL_TRY(const auto response, decode<ScheduleAnswer>(bytes));
                return plan_of(response, *w.eval, applier_.load()->snapshot());
            }();
            parts_.leader_loop.must_post([this, id, p = std::move(plan), w = std::move(w)](
                                         ) mutable {
                finish_remote_run(id, std::move(p), std::move(w));
            });
        }
    );
}

void SchedulerPool::finish_remote_run(
    ServerId id, Result<model::Plan> plan, server::EvalWork work
) {
    const auto found =
        std::ranges::find(others_, id, [](const OtherServer& one) { return one.server.id; });
    if (found != others_.end() && found->busy > 0) {
        --found->busy;
    }
    if (plan) {
        parts_.handle(server::EvalDone{.token = work.token, .plan = std::move(*plan)});
        return;
    }
    // Send it no more work until the next health check passes.
    if (found != others_.end()) {
        found->server.count = 0;
    }
    run(std::move(work));
}

void SchedulerPool::answer(
    const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
) {
    auto request = decode<ScheduleRequest>(call.request);
    if (!request) {
        responder->finish(std::unexpected(request.error()));
        return;
    }
    ApplierHost* applier = applier_;
    if (applier == nullptr || workers_.empty()) {
        responder->finish(fail(ErrorCode::Unavailable, "this server has no scheduling workers"));
        return;
    }
    const Index index = request->index;
    applier->when_state_reaches(
        index,
        [this, applier, responder, asked_at = io::now(), r = std::move(*request)]() mutable {
            static telemetry::Timer& waited =
                telemetry::registry().timer("nomad.nomad.worker.wait_for_index");
            waited.add(io::now() - asked_at);
            if (auto allowed = check_level_floor(applier->snapshot()); !allowed) {
                responder->finish(std::move(allowed));
                return;
            }
            workers_[next_worker_++ % workers_.size()]->must_post(
                [this, applier, responder, asked = std::move(r)] {
                    ++done_for_leader_;
                    model::Plan plan = timed_schedule(
                        {.eval = asked.eval,
                         .snapshot = applier->snapshot(),
                         .now = asked.wall,
                         .rng = Rng(asked.seed),
                         .taken = asked.taken,
                         .unreachable = asked.unreachable,
                         .turn = asked.turn.get()}
                    );
                    ScheduleAnswer response;
                    if (const auto job = std::exchange(plan.job, nullptr)) {
                        response.has_job = true;
                        response.job_version = job->version;
                    }
                    response.plan.bytes = encode(plan);
                    responder->answer({.kind = "plan", .id = 0, .data = encode(response)});
                }
            );
        }
    );
}

void SchedulerPool::set_others(std::vector<Other> others) {
    std::vector<OtherServer> found;
    std::size_t count = workers_.size();
    for (Other& other : others) {
        const auto known = std::ranges::find(others_, other.id, [](const OtherServer& one) {
            return one.server.id;
        });
        count += other.count;
        found.push_back(
            {.server = std::move(other), .busy = known == others_.end() ? 0 : known->busy}
        );
    }
    others_ = std::move(found);
    if (std::exchange(told_, count) != count) {
        parts_.handle(server::WorkersChanged{count});
    }
    release_held();
}

void SchedulerPool::limit(
    std::size_t active, std::set<std::string> kinds, std::function<void()> done
) {
    parts_.leader_loop.must_post([this, active, kinds = std::move(kinds), done = std::move(done)](
                                 ) mutable {
        active_ = active;
        kinds_ = std::move(kinds);
        release_held();
        done();
    });
}

void SchedulerPool::release_held() {
    for (server::EvalWork& work : std::exchange(held_, {})) {
        run(std::move(work));
    }
}

}  // namespace nl::agent
