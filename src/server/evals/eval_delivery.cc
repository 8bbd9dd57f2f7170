#include "server/evals/eval_delivery.h"

#include "base/check.h"
#include "sched/scheduler.h"

#include <utility>

namespace nl::server {
namespace {

/// Where schedulers take turns, how long one can hold up the next.
constexpr Duration kTurnMax = milliseconds(500);
/// While so many plans wait to be checked, no more are made: each would be made from an older
/// state.
constexpr std::size_t kPlansWaitingMax = 256;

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
                hand_out(work, token, eval->second, now, wall);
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
        hand_out(work, delivery->token, delivery->eval, now, wall);
    }
}

/// When the next evaluation may go to a scheduler: any time, unless they would take each
/// other's room; then when the plan of the one before is known here.
Instant EvalDelivery::turn_ends() const {
    return contention_.is_high() && with_workers_ > 0 ? turn_began_ + kTurnMax : Instant{};
}

void EvalDelivery::hand_out(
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
        parts_.reach.note_passed_over();
    }
    work.push_back(
        {token,
         eval,
         parts_.snapshot,
         wall,
         parts_.rng.next(),
         parts_.applier.taken(),
         parts_.reach.list(),
         parts_.step_plans.steps_of(eval->id)}
    );
}

void EvalDelivery::done(EvalDone done, Instant now) {
    NL_ASSERT(with_workers_ > 0);
    --with_workers_;
    if (!parts_.broker.touch(done.token, now)) {
        // The delivery ended meanwhile (superseded, or too slow): its plan must not count.
        drop(done.token);
        return;
    }
    if (!done.plan) {
        parts_.broker.nack(done.token, now);
        drop(done.token);
        return;
    }
    const auto* steps = parts_.step_plans.changes_of(done.plan->eval_id);
    parts_.applier.submit(done.token, std::move(*done.plan), steps);
}

void EvalDelivery::drop(std::uint64_t token) {
    attempts_.erase(token);
    evals_.erase(token);
}

void EvalDelivery::plan_ended(const PlanOutcome& outcome, Instant now) {
    contention_.note(outcome.placed, outcome.result.rejected_placements.size());
    const auto eval = evals_.find(outcome.token);
    if (eval == evals_.end()) {
        return;
    }
    Broker& broker = parts_.broker;
    if (const Uuid id = eval->second->id; parts_.step_plans.changes_of(id) != nullptr) {
        // Refused, its steps go on by themselves; else they are looked at again.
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
    // Somebody else took the room: once more on what is there now.
    // As long as each try places something, it is no use giving up.
    int& attempt = attempts_[outcome.token];
    if (outcome.progress) {
        attempt = 0;
    }
    if (attempt >= sched::max_attempts(eval->second->type)) {
        parts_.applier.submit(
            outcome.token, sched::give_up(*eval->second, parts_.snapshot.index(), parts_.rng.fork())
        );
        return;
    }
    ++attempt;
    again_.push_back(outcome.token);
}

}  // namespace nl::server
