#include "server/evals/eval_delivery.h"

#include "base/check.h"
#include "sched/scheduler.h"
#include "sched/turn.h"
#include "server/evals/job_queue.h"

#include <utility>

namespace nl::server {
namespace {

/// How long one scheduler can block the next while scheduling is serialized.
constexpr Duration kTurnMax = milliseconds(500);
/// Scheduling pauses while this many plans await verification, because new plans would be stale.
constexpr std::size_t kPlansWaitingMax = 256;

/// Makes a pass place nothing, and leave a blocked evaluation.
std::shared_ptr<const sched::Turn> yielding_turn() {
    sched::Turn turn;
    model::AllocMetric& reason = turn.behind[""];
    reason.nodes_evaluated = 1;
    reason.nodes_exhausted = 1;
    reason.dimension_exhausted[std::string(sched::kContendedDimension)] = 1;
    return std::make_shared<const sched::Turn>(std::move(turn));
}

}  // namespace

void EvalDelivery::feed(std::vector<EvalWork>& work, Instant now, WallTime wall) {
    next_turn_ = Instant::max();
    if (parts_.reach.waits_until() > now) {
        next_turn_ = parts_.reach.waits_until();
        return;
    }
    while (with_workers_ < parts_.options.workers && parts_.applier.waiting() < kPlansWaitingMax) {
        if (turn_ends() > now) {
            next_turn_ = turn_ends();
            return;
        }
        if (!again_.empty()) {
            const std::uint64_t token = again_.front();
            again_.pop_front();
            const auto eval = evals_.find(token);
            if (eval != evals_.end() && parts_.broker.touch(token, now)) {
                dispatch_eval(work, token, eval->second, now, wall);
            } else {
                drop(token);
            }
            continue;
        }
        auto delivery = parts_.broker.take(now);
        if (!delivery) {
            return;
        }
        attempts_[delivery->token] = 1;
        // The broker releases a job when its evaluation is canceled, even if that one's plan is in
        // flight. A pass that does not see the plan would place the same allocations again.
        if (const auto planned =
                planned_.find({delivery->eval->namespace_, delivery->eval->job_id});
            planned != planned_.end()) {
            evals_[delivery->token] = delivery->eval;
            planned->second.push_back(delivery->token);
            continue;
        }
        dispatch_eval(work, delivery->token, delivery->eval, now, wall);
    }
}

/// Returns when the next evaluation may be dispatched. Under high contention, it waits for the
/// previous evaluation's plan.
Instant EvalDelivery::turn_ends() const {
    return contention_.is_high() && with_workers_ > 0 ? turn_began_ + kTurnMax : Instant{};
}

void EvalDelivery::dispatch_eval(
    std::vector<EvalWork>& work,
    std::uint64_t token,
    std::shared_ptr<const model::Evaluation> eval,
    Instant now,
    WallTime wall
) {
    ++with_workers_;
    turn_began_ = now;
    evals_[token] = eval;
    if (eval->type == "system" || eval->type == "sysbatch") {
        parts_.reach.record_skipped_nodes();
    }
    work.push_back(
        {token,
         eval,
         parts_.snapshot,
         wall,
         parts_.rng.next(),
         parts_.applier.taken(),
         parts_.reach.list(),
         parts_.step_plans.steps_of(eval->id),
         yielding_.contains(token) ? yielding_turn() : parts_.queue.begin_pass(*eval, now, wall)}
    );
}

void EvalDelivery::done(EvalDone done, Instant now) {
    NL_ASSERT(with_workers_ > 0);
    --with_workers_;
    if (!parts_.broker.touch(done.token, now)) {
        // The delivery was superseded or timed out, so discard its plan.
        drop(done.token);
        return;
    }
    if (!done.plan) {
        parts_.broker.nack(done.token, now);
        drop(done.token);
        return;
    }
    if (parts_.queue.end_pass(*evals_.at(done.token), *done.plan)) {
        parts_.broker.ack(done.token, now);
        drop(done.token);
        return;
    }
    const auto* steps = parts_.step_plans.changes_of(done.plan->eval_id);
    const model::Evaluation& eval = *evals_.at(done.token);
    planned_.try_emplace({eval.namespace_, eval.job_id});
    parts_.applier.submit(done.token, std::move(*done.plan), steps);
}

void EvalDelivery::drop(std::uint64_t token) {
    attempts_.erase(token);
    evals_.erase(token);
    yielding_.erase(token);
}

void EvalDelivery::plan_ended(const PlanOutcome& outcome, Instant now) {
    contention_.note(outcome.placed, outcome.result.rejected_placements.size());
    const auto eval = evals_.find(outcome.token);
    if (eval == evals_.end()) {
        return;
    }
    if (const auto held = planned_.extract({eval->second->namespace_, eval->second->job_id})) {
        again_.insert(again_.end(), held.mapped().begin(), held.mapped().end());
    }
    Broker& broker = parts_.broker;
    if (const Uuid id = eval->second->id; parts_.step_plans.changes_of(id) != nullptr) {
        // If the plan was rejected, the step changes are proposed separately. Otherwise they are
        // rechecked.
        if (outcome.complete || outcome.failed) {
            parts_.step_plans.forget(id);
        }
        broker.forget(id);
        drop(outcome.token);
        return;
    }
    if (outcome.failed) {
        broker.nack(outcome.token, now);
        drop(outcome.token);
        return;
    }
    if (outcome.complete) {
        broker.ack(outcome.token, now);
        drop(outcome.token);
        return;
    }
    if (!broker.touch(outcome.token, now)) {
        drop(outcome.token);
        return;
    }
    if (!outcome.progress && parts_.queue.lost_conflict(eval->second->id, now)) {
        broker.ack(outcome.token, now);
        drop(outcome.token);
        return;
    }
    // Another plan took the capacity, so retry on the current state. An attempt that places
    // something resets the retry count.
    int& attempt = attempts_[outcome.token];
    if (outcome.progress) {
        attempt = 0;
    }
    const bool has_lost = attempt >= sched::max_attempts(eval->second->type);
    if (has_lost && (eval->second->type != "batch" || !yielding_.insert(outcome.token).second)) {
        planned_.try_emplace({eval->second->namespace_, eval->second->job_id});
        parts_.applier.submit(
            outcome.token, sched::give_up(*eval->second, parts_.snapshot.index(), parts_.rng.fork())
        );
        return;
    }
    ++attempt;
    again_.push_back(outcome.token);
}

}  // namespace nl::server
