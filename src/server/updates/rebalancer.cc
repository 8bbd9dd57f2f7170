#include "server/updates/rebalancer.h"

#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "server/nodes/node_evals.h"
#include "server/runs/periodic.h"
#include "state/commands/rebalance.h"
#include "state/queries/rebalancing.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

namespace nl::server {
namespace {

/// The poll interval for moves in progress.
constexpr Duration kInterval = seconds(1);
/// Timeouts after which a command or a plan request is considered lost.
constexpr Duration kCommandLost = seconds(30);
constexpr Duration kPlanLost = minutes(2);
/// The wall clock may be set, so recheck it at least this often.
constexpr Duration kWallClockRecheck = seconds(30);
/// Delay after a node joins, because more may follow.
constexpr Duration kSettle = seconds(15);
/// Minimum interval between automatic plans, as a duration and as a multiple of the last planning
/// time.
constexpr Duration kPlanEvery = minutes(1);
constexpr std::int64_t kPlanShare = 20;
/// The healthy deadline for groups without a migrate block.
constexpr Duration kHealthyWithin = minutes(5);

bool goes_on(const model::RebalanceProgress& progress) {
    return progress.run && progress.run->status == model::kRebalanceRunning;
}

bool is_automatic(const model::RebalanceRun& run) {
    return run.started_by != model::kByOperator;
}

/// Returns true for commands that change the configuration, the algorithm, a run or its moves.
bool is_about_this(state::CommandType type) {
    return type == state::CommandType::SchedulerConfigSet ||
           type == state::CommandType::RebalanceConfigSet ||
           type == state::CommandType::RebalanceProgressSet ||
           type == state::CommandType::RebalanceRunSet;
}

/// How many of the group may be missing at once.
std::int64_t parallel_of(const model::TaskGroup& group) {
    return std::min(sched::migrate_parallel(group), sched::update_parallel(group));
}

bool is_over(const model::Evaluation* eval) {
    return eval == nullptr || model::is_terminal(eval->status);
}

}  // namespace

/// One pass over the state: updates the moves in progress and starts new ones.
class Rebalancer::Round {
public:
    Round(
        Rebalancer& own,
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    )
        : own_(own),
          snapshot_(snapshot),
          disruptions_(disruptions),
          now_(now),
          wall_(wall),
          rng_(rng),
          row_(state::rebalancing(snapshot)),
          next_(row_.progress) {}

    std::vector<state::Command> run() {
        follow_moves();
        if (!goes_on(next_)) {
            maybe_start();
        }
        if (goes_on(next_)) {
            begin_moves();
        }
        set_due();
        std::vector<state::Command> out;
        if (next_ == row_.progress && evals_.empty()) {
            return out;
        }
        for (const model::Evaluation& eval : evals_) {
            disruptions_.begin({eval.namespace_, eval.job_id});
        }
        own_.proposed_ = row_.progress.modify_index;
        own_.proposed_until_ = now_ + kCommandLost;
        state::commands::RebalanceProgressSet command;
        command.progress = std::move(next_);
        command.check_index = row_.progress.modify_index;
        command.evals = std::move(evals_);
        out.push_back(state::make_command(command, wall_, rng_.next()));
        return out;
    }

private:
    enum class Outcome { GoesOn, Moved, Failed, NotMade };
    enum class MoveDecision { Go, Wait, Gone };

    // --- moves in progress

    void follow_moves() {
        std::vector<model::RebalanceStep> left;
        for (model::RebalanceStep& step : next_.moves) {
            const Outcome outcome = look_at(step);
            if (outcome == Outcome::GoesOn) {
                left.push_back(std::move(step));
            } else if (next_.run && outcome == Outcome::Moved) {
                ++next_.run->moved;
            } else if (next_.run && outcome == Outcome::Failed) {
                note_failure(step.move);
            }
        }
        next_.moves = std::move(left);
    }

    void note_failure(const model::RebalanceMove& move) {
        ++next_.run->failed;
        next_.not_before = std::max(next_.not_before, wall_ + kRebalancePause);
        if (goes_on(next_)) {
            end_run(
                "failed",
                fmt::format("{} did not become healthy on {}", move.name, move.to_node_name)
            );
        }
    }

    std::optional<state::AllocView> successor_of(const model::RebalanceStep& step) const {
        const auto old = snapshot_.alloc(step.move.alloc_id);
        if (!old || old->details().next_allocation.is_nil()) {
            return std::nullopt;
        }
        const auto next = snapshot_.alloc(old->details().next_allocation);
        // Ignore the replacement from an earlier, failed attempt.
        return next && next->create_index() > step.after_index ? next : std::nullopt;
    }

    Outcome look_at(model::RebalanceStep& step) {
        const auto old = snapshot_.alloc(step.move.alloc_id);
        const auto next = successor_of(step);
        const model::Evaluation* eval = snapshot_.eval(step.eval_id);
        if (!old || !next) {
            if (old && !is_over(eval)) {
                return Outcome::GoesOn;
            }
            if (eval != nullptr && eval->status == model::EvalStatus::Complete) {
                own_.rejected_.insert(step.move.alloc_id);
            }
            return Outcome::NotMade;
        }
        const auto& migrate = next->group().migrate;
        const Duration within = migrate ? migrate->healthy_deadline : kHealthyWithin;
        const bool is_late = WallTime{next->create_time()} + within < wall_;
        const bool is_well = !next->server_terminal() &&
                             sched::is_available_alloc(snapshot_, *next, next->group(), wall_);
        if (next->terminal()) {
            return Outcome::Failed;
        }
        if (old->terminal()) {
            return is_well ? Outcome::Moved : is_late ? Outcome::Failed : Outcome::GoesOn;
        }
        // Both are running. Stop the old one, or the new one if it did not become healthy.
        if ((is_well || is_late) && (!step.is_ending || is_over(eval))) {
            model::Evaluation& ends = eval_of(old->namespace_(), old->job_id(), old->job());
            ends.moves.push_back({.alloc_id = is_well ? old->id() : next->id()});
            step.eval_id = ends.id;
            step.is_ending = true;
        }
        return Outcome::GoesOn;
    }

    /// Returns the job's single evaluation. A second one would supersede the first.
    model::Evaluation& eval_of(
        const std::string& ns, const std::string& job_id, const model::Job& known
    ) {
        for (model::Evaluation& eval : evals_) {
            if (eval.namespace_ == ns && eval.job_id == job_id) {
                return eval;
            }
        }
        const auto job = snapshot_.job(ns, job_id);
        return evals_.emplace_back(
            job_evaluation(job == nullptr ? known : *job, model::kRebalance, wall_, rng_)
        );
    }

    // --- runs

    void start_run(std::string_view by) {
        auto& run = next_.run;
        run = model::RebalanceRun{};
        run->id = Uuid::random(rng_);
        run->started_by = by;
        run->status = model::kRebalanceRunning;
        run->started_at = wall_;
        own_.run_ = run->id;
        own_.rejected_.clear();
    }

    void end_run(std::string_view status, std::string why) {
        next_.run->status = status;
        next_.run->status_description = std::move(why);
        next_.run->ended_at = wall_;
        own_.plan_.reset();
        own_.rejected_.clear();
    }

    void maybe_start() {
        if (!row_.config.enabled || wall_ < next_.not_before || !next_.moves.empty()) {
            return;
        }
        if (!row_.config.schedule.empty()) {
            if (const auto at = own_.next_run(row_); at && *at <= wall_) {
                own_.plan_.reset();
                start_run(model::kBySchedule);
            }
            return;
        }
        if (own_.plan_) {
            if (own_.plan_->moves.empty()) {
                own_.plan_.reset();
            } else {
                start_run(model::kBySteady);
            }
        } else if (own_.is_fresh_ && own_.next_check_ <= now_) {
            own_.request_plan(now_);
        }
    }

    // --- new moves

    void begin_moves() {
        const model::RebalanceConfiguration& config = row_.config;
        const bool automatic = is_automatic(*next_.run);
        if (automatic && !config.enabled) {
            end_run("stopped", "rebalancing was disabled");
            return;
        }
        const bool is_new = std::exchange(own_.run_, next_.run->id) != next_.run->id;
        if (is_new) {
            own_.rejected_.clear();
        }
        std::optional<Plan>& plan = own_.plan_;
        if (plan && (is_new || (!plan->is_stuck && plan->made + kRebalancePlanAge <= now_))) {
            plan.reset();
        }
        const auto at_once =
            static_cast<std::size_t>(std::max<std::int64_t>(config.moves_at_once, 1));
        while (next_.moves.size() < at_once) {
            model::RebalanceRun& run = *next_.run;
            if (run.max_moves > 0 && run.begun >= run.max_moves) {
                if (next_.moves.empty()) {
                    end_run("complete", "completed the requested number of moves");
                }
                return;
            }
            if (automatic && wall_ < next_.not_before) {
                return;
            }
            if (!plan || !begin_one()) {
                break;
            }
            ++run.begun;
            if (automatic) {
                const std::int64_t an_hour = std::max<std::int64_t>(config.moves_per_hour, 1);
                next_.not_before =
                    std::max(next_.not_before, wall_) + Duration{hours(1).ns / an_hour};
            }
        }
        if (next_.moves.empty()) {
            replan_or_finish();
        }
    }

    /// Called when no move is in progress and none in the plan can start.
    void replan_or_finish() {
        std::optional<Plan>& plan = own_.plan_;
        if (!plan) {
            own_.request_plan(now_);
        } else if (plan->moves.empty() && plan->begun > 0) {
            // Completed moves may make further moves worthwhile.
            plan.reset();
            own_.request_plan(now_);
        } else if (plan->moves.empty()) {
            end_run("complete", "nothing is left to move");
        } else if (plan->made + kRebalancePlanAge <= now_) {
            end_run(
                "complete",
                fmt::format(
                    "{} instances were not moved because their groups have no healthy instances to "
                    "spare",
                    plan->moves.size()
                )
            );
        }
    }

    bool begin_one() {
        std::vector<model::RebalanceMove>& moves = own_.plan_->moves;
        for (auto at = moves.begin(); at != moves.end();) {
            const MoveDecision verdict = may_begin(*at);
            if (verdict == MoveDecision::Wait) {
                ++at;
                continue;
            }
            model::RebalanceMove move = std::move(*at);
            at = moves.erase(at);
            if (verdict == MoveDecision::Gone) {
                continue;
            }
            ++own_.plan_->begun;
            const auto alloc = snapshot_.alloc(move.alloc_id);
            model::Evaluation& eval = eval_of(move.namespace_, move.job_id, alloc->job());
            eval.moves.push_back(
                {.alloc_id = move.alloc_id,
                 .node_id = move.to_node_id,
                 .start_first = move.start_first}
            );
            next_.moves.push_back(
                {.move = std::move(move),
                 .started_at = wall_,
                 .eval_id = eval.id,
                 .after_index = snapshot_.index()}
            );
            own_.plan_->is_stuck = false;
            return true;
        }
        own_.plan_->is_stuck = !moves.empty();
        return false;
    }

    MoveDecision may_begin(const model::RebalanceMove& move) const {
        const auto alloc = snapshot_.alloc(move.alloc_id);
        const auto job = snapshot_.job(move.namespace_, move.job_id);
        if (!alloc || alloc->terminal() || job == nullptr || job->stop ||
            job->version != alloc->job().version || alloc->node_id() != move.from_node_id ||
            alloc->details().desired_transition.migrate.value_or(false)) {
            return MoveDecision::Gone;
        }
        const model::Deployment* deployment =
            snapshot_.latest_deployment(move.namespace_, move.job_id);
        if ((deployment != nullptr && model::is_active(deployment->status)) ||
            !disruptions_.is_settled({move.namespace_, move.job_id})) {
            return MoveDecision::Wait;
        }
        std::int64_t under_way = 0;
        std::int64_t begun_now = 0;
        for (const model::RebalanceStep& step : next_.moves) {
            if (step.move.job_id != move.job_id || step.move.namespace_ != move.namespace_) {
                continue;
            }
            // A new evaluation would supersede the pending one.
            const bool is_new = std::ranges::any_of(evals_, [&](const model::Evaluation& eval) {
                return eval.id == step.eval_id;
            });
            if (!is_new && !is_over(snapshot_.eval(step.eval_id))) {
                return MoveDecision::Wait;
            }
            if (step.move.task_group == move.task_group) {
                ++under_way;
                begun_now += is_new && !step.move.start_first ? 1 : 0;
            }
        }
        const std::int64_t parallel = parallel_of(alloc->group());
        if (under_way >= parallel) {
            return MoveDecision::Wait;
        }
        const bool can_spare =
            move.start_first ||
            sched::capacity_of(snapshot_, *alloc, wall_).room(parallel) > begun_now;
        return can_spare ? MoveDecision::Go : MoveDecision::Wait;
    }

    // --- next deadline

    void set_due() {
        const auto at = [&](WallTime time) {
            return now_ + std::clamp(time - wall_, kInterval, kWallClockRecheck);
        };
        if (!next_.moves.empty()) {
            own_.due_ = now_ + kInterval;
        } else if (goes_on(next_)) {
            own_.due_ = is_automatic(*next_.run) && wall_ < next_.not_before ? at(next_.not_before)
                                                                             : now_ + kInterval;
        } else if (!row_.config.enabled) {
            own_.due_ = Instant::max();
        } else if (!row_.config.schedule.empty()) {
            const auto next = own_.next_run(row_);
            own_.due_ = next ? at(std::max(*next, next_.not_before)) : Instant::max();
        } else if (own_.plan_requested_at_) {
            own_.due_ = *own_.plan_requested_at_ + kPlanLost;
        } else if (own_.is_fresh_) {
            own_.due_ = std::max(
                wall_ < next_.not_before ? at(next_.not_before) : now_ + kInterval, own_.next_check_
            );
        } else {
            own_.due_ = Instant::max();
        }
    }

    Rebalancer& own_;
    const state::Snapshot& snapshot_;
    Disruptions& disruptions_;
    Instant now_;
    WallTime wall_;
    Rng& rng_;
    const model::Rebalancing& row_;
    model::RebalanceProgress next_;
    std::vector<model::Evaluation> evals_;
};

void Rebalancer::applied(const state::Effects& effects, Instant now) {
    if (is_about_this(effects.command)) {
        is_fresh_ = true;
        due_ = now;
        return;
    }
    if (!effects.allocs.empty() && due_ != Instant::max()) {
        due_ = std::min(due_, now + kInterval);
    }
    if (is_fresh_) {
        return;
    }
    const bool is_other = std::ranges::any_of(
                              effects.nodes,
                              [](const state::NodeChange& node) {
                                  return node.created || node.deleted ||
                                         node.before != node.after || node.eligibility_changed ||
                                         node.drain_changed || node.capacity_changed;
                              }
                          ) ||
                          std::ranges::any_of(effects.allocs, [](const state::AllocChange& alloc) {
                              return alloc.created || alloc.freed;
                          });
    if (is_other) {
        is_fresh_ = true;
        next_check_ = std::max(next_check_, now + kSettle);
        due_ = std::min(due_, next_check_);
    }
}

std::vector<state::Command> Rebalancer::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    if (now < due_) {
        return {};
    }
    if (proposed_ == state::rebalancing(snapshot).progress.modify_index && now < proposed_until_) {
        due_ = proposed_until_;
        return {};
    }
    proposed_.reset();
    return Round(*this, snapshot, disruptions, now, wall, rng).run();
}

void Rebalancer::request_plan(Instant now) {
    if (plan_requested_at_ && now < *plan_requested_at_ + kPlanLost) {
        return;
    }
    plan_requested_at_ = now;
    needs_plan_ = true;
    is_fresh_ = false;
}

void Rebalancer::planned(model::RebalancePlan plan, Instant now) {
    if (!plan_requested_at_) {
        return;
    }
    const Duration took = now - *plan_requested_at_;
    plan_requested_at_.reset();
    next_check_ = now + std::max(kPlanEvery, Duration{took.ns * kPlanShare});
    std::erase_if(plan.moves, [&](const model::RebalanceMove& move) {
        return rejected_.contains(move.alloc_id);
    });
    plan_ = Plan{.moves = std::move(plan.moves), .made = now};
    due_ = now;
}

std::optional<WallTime> Rebalancer::next_run(const model::Rebalancing& row) const {
    const auto launches = Launches::of(
        {.enabled = true, .spec = row.config.schedule, .time_zone = row.config.time_zone},
        zones_.get()
    );
    if (!launches) {
        return std::nullopt;
    }
    WallTime after{row.config.modify_time};
    if (row.progress.run) {
        after = std::max(after, row.progress.run->started_at);
    }
    return launches->next(after);
}

}  // namespace nl::server
