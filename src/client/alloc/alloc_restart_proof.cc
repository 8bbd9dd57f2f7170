// Records that a working instance was restarted or replaced on request, until it works again. A
// later `job restart` can then tell its crashes from those that have another cause.
#include "client/alloc/alloc_runner.h"
#include "model/runs/steps.h"

#include <algorithm>

namespace nl::client {
namespace {

/// The record must outlast the time for which `job restart` watches for a crash.
constexpr Duration kRestartProofMin = seconds(5);
constexpr Duration kRestartProofDefault = seconds(10);

Duration restart_proof_time(const model::TaskGroup& group) {
    return group.update ? std::max(group.update->min_healthy_time, kRestartProofMin)
                        : kRestartProofDefault;
}

bool do_checks_decide_health(const model::TaskGroup& group) {
    return !group.update || group.update->health_check.empty() ||
           group.update->health_check == "checks";
}

}  // namespace

bool AllocRunner::is_working(const RunnerContext& c) const {
    const HealthWatch::Seen seen = seen_health(c);
    const auto is_between_crashes = [&](const auto& runner) {
        const model::TaskState& task = runner->state();
        return !runner->dead() && task.trouble && task.trouble->failures > 0 &&
               c.now.wall - task.started_at < restart_proof_time(*group_);
    };
    return !model::runs_to_completion(*alloc_->job, *group_) && seen.tasks_run &&
           (seen.checks_pass || !do_checks_decide_health(*group_)) &&
           std::ranges::none_of(tasks_, is_between_crashes);
}

void AllocRunner::note_requested_replacement(const RunnerContext& c) {
    // Only `alloc stop` sets `reschedule` together with `migrate`.
    const auto& transition = alloc_->desired_transition;
    const bool is_stopped_by_user =
        transition && transition->migrate.value_or(false) && transition->reschedule.has_value();
    const bool is_rolling_restart =
        alloc_->replacement && alloc_->replacement->owner == model::ReplacementOwner::Restart &&
        transition && transition->migrate.value_or(false);
    if ((is_stopped_by_user || is_rolling_restart) && is_working(c)) {
        tasks_.front()->set_unproven_restart(true);
    }
}

void AllocRunner::watch_restart_proof(const RunnerContext& c) {
    restart_.proof_due = Instant::max();
    const auto is_unproven = [](const auto& runner) { return runner->has_unproven_restart(); };
    if (stopping_ || restart_.stage != RestartProgress::Stage::Idle ||
        std::ranges::none_of(tasks_, is_unproven)) {
        return;
    }
    Duration left;
    for (const auto& runner : tasks_) {
        if (runner->serving()) {
            const Duration run_time = c.now.wall - runner->state().started_at;
            left = std::max(left, restart_proof_time(*group_) - run_time);
        }
    }
    if (left > Duration{}) {
        restart_.proof_due = c.now.instant + left;
    } else if (is_working(c)) {
        for (const auto& runner : tasks_) {
            runner->set_unproven_restart(false);
        }
    }
}

}  // namespace nl::client
