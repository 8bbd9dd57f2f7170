// Restarts an allocation's tasks on request: takes traffic from their services, waits for the
// shutdown delays, stops the tasks, starts them in lifecycle order, and only then gives the result.
#include "base/check.h"
#include "base/error_reason.h"
#include "base/in_progress.h"
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/allocation/task_event_words.h"
#include "model/runs/steps.h"
#include "overlay/jobs.h"
#include "protocol/node_calls.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

using RestartStage = RestartProgress::Stage;

/// How long a restart waits for the servers to store a change of its services.
constexpr Duration kRestartCatalogueWait = seconds(1);

std::string last_event_of(const TaskRunner& runner) {
    const auto& events = runner.state().events;
    return events.empty() ? "none" : model::display_message(events.back());
}

/// Returns whether the task is up again after `attempt`, or an error if its start has failed.
Result<bool> has_restarted(const TaskRunner& runner, std::uint64_t attempt) {
    const bool is_new = runner.attempt() > attempt;
    const bool has_finished = runner.dead() && !runner.failed();
    if (runner.rests() || (is_new && (runner.serving() || has_finished))) {
        return true;
    }
    if (!runner.dead() && runner.phase() != TaskRunner::Phase::Restarting) {
        return false;
    }
    const std::string why = model::failure_reason(runner.state());
    return fail(
        ErrorCode::FailedPrecondition,
        "task \"{}\" did not start again: {}",
        runner.task().name,
        why.empty() ? last_event_of(runner) : why
    );
}

}  // namespace

Result<void> AllocRunner::request_restart(RunnerContext& c, RestartRequest request) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    const std::string& task = request.scope.task;
    if (!task.empty() && !has_task(task)) {
        return fail(ErrorCode::NotFound, "Could not find task runner for task: {}", task);
    }
    if (!task.empty() && (stopping_ || find(task)->dead())) {
        return fail(ErrorCode::FailedPrecondition, "Task not running");
    }
    if (terminal() || stopping_) {
        return fail(
            ErrorCode::FailedPrecondition,
            "restart of an alloc that should not run; `job eval -force-reschedule` replaces a "
            "failed allocation"
        );
    }
    if (restart_.queued.size() >= protocol::kMaxOpenCalls) {
        return fail(
            ErrorCode::ResourceExhausted,
            "too many restarts of this allocation are waiting (limit {})",
            protocol::kMaxOpenCalls
        );
    }
    if (!begun_ && !has_started()) {
        // The node still holds the allocation back, so there is nothing to stop.
        restart_.results.push_back({request.id, {}});
        return {};
    }
    restart_.queued.push_back(std::move(request));
    if (begun_) {
        coordinate(c);
    }
    return {};
}

void AllocRunner::follow_restart(RunnerContext& c) {
    NL_ASSERT((restart_.stage == RestartStage::Idle) == restart_.served.empty());
    if (stopping_ || terminal()) {
        // watch_restart() gives the results.
        return;
    }
    const auto is_up = [this](const auto& task) {
        return has_restarted(*find(task.first), task.second).value_or(false);
    };
    const bool awaits_only_checks = restart_.stage == RestartStage::Restarting &&
                                    !restart_.awaited_checks.empty() &&
                                    std::ranges::all_of(restart_.awaited, is_up);
    if ((restart_.stage == RestartStage::Idle || awaits_only_checks) && !restart_.queued.empty()) {
        begin_restart(c);
    }
    const bool is_group = restart_.scope.task.empty();
    const bool may_wait =
        is_group && !restart_.scope.skip_delay && std::ranges::any_of(tasks_, &TaskRunner::serving);
    if (restart_.stage == RestartStage::Deregistering &&
        (c.services.settled(alloc_->id) || c.now.instant >= restart_.due)) {
        const Duration delay = may_wait ? overlay::shutdown_delay(*group_, c.node) : Duration{};
        if (delay > Duration{}) {
            for (const auto& runner : tasks_) {
                if (runner->serving()) {
                    runner->say(c, events::shutdown_delay(delay));
                }
            }
        }
        restart_.stage = RestartStage::Delay;
        restart_.due = c.now.instant + delay;
    }
    if (restart_.stage == RestartStage::Delay && c.now.instant >= restart_.due) {
        // One open WebSocket would keep the site of a sole instance down.
        if (may_wait && group_->count != 1 && services_.drain(c, alloc_->id)) {
            restart_.due = services_.drain_deadline();
            return;
        }
        restart_tasks(c);
    }
}

void AllocRunner::begin_restart(RunnerContext& c) {
    std::vector<std::string> checks = services_.checks().passing_deployment_checks();
    restart_.was_working = is_working(c);
    const bool has_deadline = group_->update && group_->update->healthy_deadline > Duration{};
    restart_.start_limit = has_deadline ? group_->update->healthy_deadline : kRestartStartLimit;
    if (restart_.stage == RestartStage::Restarting) {
        // The instance may be healthy and still starting. Without the earlier restart's checks,
        // both callers would go on to stop the group's next instance.
        for (const std::string& id : restart_.awaited_checks) {
            if (std::ranges::count(checks, id) == 0) {
                checks.push_back(id);
            }
        }
        restart_.awaited.clear();
        if (restart_.served.size() >= protocol::kMaxOpenCalls) {
            finish_restart(c, fail(ErrorCode::Aborted, "later restarts have replaced this one"));
        }
    }
    restart_.scope = restart_.queued.front().scope;
    // One restart fulfills all equal requests that were made before it began.
    std::erase_if(restart_.queued, [&](const RestartRequest& request) {
        if (request.scope == restart_.scope) {
            restart_.served.push_back(request.id);
        }
        return request.scope == restart_.scope;
    });
    const bool has_services = c.services.has_any(alloc_->id);
    restart_.had_group_services = services_.offers("");
    restart_.awaited_checks = std::move(checks);
    restart_.stage = RestartStage::Deregistering;
    restart_.due = c.now.instant + (has_services ? kRestartCatalogueWait : Duration{});
    sync_services(c);
}

void AllocRunner::restart_tasks(RunnerContext& c) {
    using Kind = TaskRunner::RestartKind;
    const RestartScope& scope = restart_.scope;
    const bool is_batch = model::runs_to_completion(*alloc_->job, *group_);
    Duration time_to_stop = kStopGrace;
    for (const auto& runner : tasks_) {
        const model::Task& task = runner->task();
        const std::uint64_t attempt = runner->attempt();
        const bool has_run = !runner->state().started_at.is_zero();
        const bool is_poststop = role_of(task) == Role::Poststop;
        Result<void> accepted;
        if (!scope.task.empty()) {
            if (scope.task != task.name) {
                continue;
            }
            accepted = runner->restart_on_request(
                c, "User requested task to restart", Kind::Wanted, scope.skip_delay
            );
        } else if (!scope.all_tasks) {
            accepted = runner->restart_on_request(
                c,
                "User requested running tasks to restart",
                is_poststop ? Kind::Wanted : Kind::Anew,
                scope.skip_delay
            );
        } else if (is_poststop) {
            continue;
        } else if (!runner->start_over(
                       c, "User requested all tasks to restart", scope.skip_delay
                   )) {
            accepted = runner->restart_on_request(
                c, "User requested tasks to restart", Kind::Anew, scope.skip_delay
            );
        }
        if (!accepted && !scope.task.empty()) {
            finish_restart(c, accepted);
            return;
        }
        // A batch task that comes after another one starts only when that one's work is done.
        if (accepted && has_run && !(is_batch && !task.after.empty())) {
            restart_.awaited.emplace(task.name, attempt);
            if (restart_.was_working) {
                runner->set_unproven_restart(true);
            }
            time_to_stop =
                time_to_stop + task.shutdown_delay + c.settings.kill_timeout(*alloc_->job, task);
        }
    }
    restart_.last_stale_probe = services_.checks().last_probe();
    restart_.stage = RestartStage::Restarting;
    restart_.due = c.now.instant + time_to_stop + restart_.start_limit;
}

Result<std::string> AllocRunner::restart_waits_for() {
    for (const auto& [name, attempt] : restart_.awaited) {
        const TaskRunner& runner = *find(name);
        NL_TRY(const bool is_up, has_restarted(runner, attempt));
        if (!is_up) {
            restart_.last_stale_probe = services_.checks().last_probe();
            return fmt::format("task \"{}\", whose last event is: {}", name, last_event_of(runner));
        }
    }
    if (const model::AllocStatus now = status();
        now.client_status == model::AllocClientStatus::Failed) {
        return fail(
            ErrorCode::FailedPrecondition, "the allocation has failed: {}", now.client_description
        );
    }
    const auto check =
        services_.checks().not_passed_since(restart_.awaited_checks, restart_.last_stale_probe);
    return check ? fmt::format("check \"{}\"", *check) : "";
}

void AllocRunner::watch_restart(RunnerContext& c) {
    if (restart_.stage == RestartStage::Restarting && !stopping_) {
        const Result<std::string> missing = restart_waits_for();
        if (!missing) {
            finish_restart(c, std::unexpected(missing.error()));
        } else if (missing->empty()) {
            restart_.stage = RestartStage::Registering;
            restart_.due = c.now.instant + kRestartCatalogueWait;
        } else if (c.now.instant >= restart_.due) {
            finish_restart(
                c,
                fail(
                    ErrorReason::RestartContinues,
                    ErrorCode::Timeout,
                    "the restart goes on, but has taken more than {} and still waits for {}",
                    to_string(restart_.start_limit),
                    *missing
                )
            );
        }
    }
    if (restart_.stage == RestartStage::Registering &&
        (!c.services.has_any(alloc_->id) || c.services.settled(alloc_->id) ||
         c.now.instant >= restart_.due || stopping_ || terminal())) {
        finish_restart(c, {});
    }
    if (stopping_ || terminal()) {
        for (const RestartRequest& request : std::exchange(restart_.queued, {})) {
            restart_.served.push_back(request.id);
        }
        if (!restart_.served.empty()) {
            finish_restart(
                c, fail(ErrorCode::FailedPrecondition, "the allocation stopped during its restart")
            );
        }
    }
}

void AllocRunner::finish_restart(RunnerContext& c, const Result<void>& result) {
    NL_ASSERT(!restart_.served.empty());
    for (const std::uint64_t id : std::exchange(restart_.served, {})) {
        restart_.results.push_back({id, result});
    }
    restart_.awaited.clear();
    restart_.stage = RestartStage::Idle;
    restart_.due = restart_.queued.empty() ? Instant::max() : c.now.instant;
    sync_services(c);
}

bool AllocRunner::is_group_restarting() const {
    return restart_.withholds("") ||
           (restart_.scope.task.empty() && std::ranges::any_of(tasks_, [&](const auto& runner) {
                const auto found = restart_.awaited.find(runner->task().name);
                return role_of(runner->task()) == Role::Main && found != restart_.awaited.end() &&
                       !has_restarted(*runner, found->second).value_or(true);
            }));
}

void AllocRunner::restart_in_order(RunnerContext& c) {
    if (stopping_) {
        // The stop takes over, in its own order.
        return;
    }
    const auto is_sidecar = [](const TaskRunner& runner) {
        const Role role = role_of(runner.task());
        return role == Role::PrestartSidecar || role == Role::PoststartSidecar;
    };
    const bool needs_sidecars = std::ranges::any_of(tasks_, [&](const auto& runner) {
        return !is_sidecar(*runner) && runner->is_ending_for_restart();
    });
    for (const auto& runner : tasks_) {
        if (!needs_sidecars || !is_sidecar(*runner)) {
            runner->continue_restart(c);
        }
    }
}

}  // namespace nl::client
