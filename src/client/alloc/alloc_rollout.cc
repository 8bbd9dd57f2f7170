// Implements change_mode "rollout". The allocation reports pending template changes, and keeps the
// old files until the servers grant it a slot (server/updates/rollouts.h).
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

using Stage = RolloutProgress::Stage;

/// How long to wait for the servers to commit the service deregistration.
constexpr Duration kDeregistrationTimeout = seconds(1);
/// The lower bound for min_healthy_time, because a task that crashes on startup also runs briefly.
constexpr Duration kRolloutMinHealthyTime = seconds(2);

}  // namespace

void AllocRunner::follow_rollout(RunnerContext& c) {
    if (stopping_ || terminal()) {
        rollout_.stage = Stage::Idle;
        rollout_.due = Instant::max();
        return;
    }
    note_waiting_files(c);
    const bool has_turn = alloc_->rollout && !rollout_.said.waiting.is_zero() &&
                          alloc_->rollout->turn == rollout_.said.waiting;
    if (rollout_.stage == Stage::Idle && has_turn) {
        begin_to_take_files(c);
    }
    if (rollout_.stage == Stage::Leaving &&
        (c.services.settled(alloc_->id) || c.now.instant >= rollout_.due)) {
        // Let requests in flight finish first.
        Duration delay = group_->shutdown_delay.value_or(Duration{});
        for (const auto& runner : tasks_) {
            if (!runner->waits_since().is_zero()) {
                delay = std::max(delay, runner->task().shutdown_delay);
            }
        }
        const bool any_runs =
            std::ranges::any_of(tasks_, [](const auto& runner) { return runner->running(); });
        rollout_.stage = Stage::Delay;
        rollout_.due = c.now.instant + (any_runs ? delay : Duration{});
    }
    if (rollout_.stage == Stage::Delay && c.now.instant >= rollout_.due) {
        if (services_.drain(c, alloc_->id)) {
            rollout_.due = services_.drain_deadline();
            return;
        }
        take_files(c);
    }
    if (rollout_.stage == Stage::Restarting) {
        restart_with_files(c);
    }
}

void AllocRunner::note_waiting_files(RunnerContext& c) {
    // A pending restart picks up all changes anyway. After an agent restart, keep the last report
    // until the templates have been rendered.
    if (rollout_.stage == Stage::Leaving || rollout_.stage == Stage::Delay ||
        std::ranges::any_of(tasks_, [](const auto& runner) {
            return runner->phase() == TaskRunner::Phase::Recovering ||
                   (runner->running() && !runner->has_files());
        })) {
        return;
    }
    WallTime newest;
    std::vector<std::string> files;
    for (const auto& runner : tasks_) {
        newest = std::max(newest, runner->waits_since());
        for (const std::string& file : runner->waiting_files()) {
            files.push_back(fmt::format("{}/{}", runner->task().name, file));
        }
    }
    model::AllocRollout& reported = rollout_.said;
    if (reported.waiting == newest && reported.files == files) {
        return;
    }
    for (const auto& runner : tasks_) {
        if (newest > reported.waiting && runner->waits_since() == newest) {
            runner->say(
                c,
                events::said(
                    "Template",
                    fmt::format(
                        "{} changed; waiting for the rollout to reach this allocation",
                        fmt::join(runner->waiting_files(), ", ")
                    )
                )
            );
        }
    }
    reported.waiting = newest;
    reported.files = std::move(files);
    record_changed_ = true;
    status_changed_ = true;
}

void AllocRunner::begin_to_take_files(RunnerContext& c) {
    model::AllocRollout& reported = rollout_.said;
    reported.taken = std::exchange(reported.waiting, {});
    reported.files.clear();
    reported.healthy.reset();
    reported.why.clear();
    const bool offered = c.services.has_any(alloc_->id);
    services_.deregister_all(c, alloc_->id);
    rollout_.stage = Stage::Leaving;
    rollout_.due = c.now.instant + (offered ? kDeregistrationTimeout : Duration{});
    record_changed_ = true;
    status_changed_ = true;
}

void AllocRunner::take_files(RunnerContext& c) {
    rollout_.stage = Stage::Restarting;
    rollout_.due = Instant::max();
    rollout_.trial.ask_anew();
    for (const auto& runner : tasks_) {
        if (!runner->waits_since().is_zero()) {
            rollout_.to_restart.insert_or_assign(runner->task().name, runner->attempt());
            runner->take_files(c);
        }
    }
    record_changed_ = true;
}

void AllocRunner::restart_with_files(RunnerContext& c) {
    auto& waits = rollout_.to_restart;
    for (auto at = waits.begin(); at != waits.end();) {
        TaskRunner* runner = find(at->first);
        // A paused task gets the new files when its schedule starts it.
        if (runner == nullptr || runner->dead() || runner->rests() ||
            runner->attempt() > at->second) {
            at = waits.erase(at);
            record_changed_ = true;
            continue;
        }
        if (runner->serving() && runner->has_files()) {
            // The rollout has waited for the shutdown delay already.
            static_cast<void>(runner->restart(
                c, "Files with change_mode rollout changed", TaskRunner::RestartKind::Wanted, true
            ));
        } else if (runner->backs_off(c.now.instant) && runner->has_files()) {
            // The new files may be the repair.
            runner->start_now(c, "Files with change_mode rollout changed");
        }
        ++at;
    }
    if (waits.empty()) {
        rollout_.stage = Stage::Idle;
    }
}

HealthWatch::Rule AllocRunner::rollout_rule() const {
    if (!group_->update) {
        return {"checks", seconds(10), minutes(5)};
    }
    // Manual health checks are impractical for every file change.
    const std::string& check = group_->update->health_check;
    const Duration proven = std::max(group_->update->min_healthy_time, kRolloutMinHealthyTime);
    return {
        check == "manual" ? "task_states" : check,
        proven,
        std::max(group_->update->healthy_deadline, proven * 2)
    };
}

void AllocRunner::watch_rollout(RunnerContext& c) {
    if (!rollout_.is_used || stopping_) {
        rollout_.trial.pause();
        return;
    }
    const HealthWatch::Seen seen = seen_health(c);
    model::AllocRollout& reported = rollout_.said;
    if (reported.healthy.value_or(false) && !seen.tasks_run) {
        // The tasks may exit again, so pause the rollout until they are healthy.
        reported.healthy.reset();
        rollout_.trial.ask_anew();
        record_changed_ = true;
        status_changed_ = true;
    }
    if (!rollout_.is_watched() || !rollout_.trial.look(rollout_rule(), seen, c.now)) {
        return;
    }
    const bool healthy = rollout_.trial.healthy().value_or(false);
    if (reported.healthy != healthy) {
        reported.healthy = healthy;
        reported.why = healthy ? "" : why_unhealthy(rollout_.trial);
        record_changed_ = true;
        status_changed_ = true;
        if (!healthy && !reported.taken.is_zero()) {
            tasks_.front()->say(c, events::unhealthy("After the template change: " + reported.why));
        }
    }
    if (!healthy) {
        // The allocation may still recover if another problem is fixed.
        rollout_.trial.ask_anew();
    }
}

}  // namespace nl::client
