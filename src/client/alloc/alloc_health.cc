// Tracks allocation health for deployments, drains and dependent workflow steps.
#include "client/alloc/alloc_runner.h"
#include "client/lifecycle/task_events.h"
#include "model/runs/steps.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::client {

HealthWatch::Rule AllocRunner::health_rule() const {
    if (!alloc_->deployment_id.is_nil() && group_->update) {
        return {
            group_->update->health_check,
            group_->update->min_healthy_time,
            group_->update->healthy_deadline
        };
    }
    if (group_->migrate) {
        return {
            group_->migrate->health_check,
            group_->migrate->min_healthy_time,
            group_->migrate->healthy_deadline
        };
    }
    // Use the checks. Without any, the minimum time still catches a task that exits immediately.
    return {"checks", group_->type.empty() ? seconds(10) : seconds(1), minutes(5)};
}

HealthWatch::Seen AllocRunner::seen_health(const RunnerContext& c) const {
    const auto runs = [](const TaskRunner& runner) {
        return runner.serving() || runner.rests() || runner.succeeded();
    };
    // Deregistered services have no checks that could fail, so that time does not count.
    return {
        .tasks_run = every(Role::Main, runs) && every(Role::PrestartSidecar, runs) &&
                     !rollout_.is_deregistered(),
        .checks_pass = services_.checks().all_pass(),
        .any_failed = std::ranges::any_of(
            tasks_, [](const auto& runner) { return runner->dead() && runner->failed(); }
        ),
        .listed = c.services.settled(alloc_->id),
        .problem = services_.problem()
    };
}

std::string AllocRunner::why_unhealthy(const HealthWatch& watch) const {
    const std::string failing = services_.checks().first_failing();
    // Only formats text: this adds the failing check to it.
    return !failing.empty() && watch.why().starts_with("Services not healthy")
               ? fmt::format("{}: {}", watch.why(), failing)
               : watch.why();
}

void AllocRunner::watch_health(RunnerContext& c) {
    // Only services and deployments need health. The healthy deadline is paused while waiting for a
    // predecessor.
    if (stopping_ || (!is_handed_over() && !terminal()) ||
        (model::type_of(*alloc_->job, *group_) != "service" && alloc_->deployment_id.is_nil())) {
        health_.pause();
        return;
    }
    const HealthWatch::Seen seen = seen_health(c);
    HealthWatch::Rule rule = health_rule();
    if (terminal()) {
        // A finished allocation does not need a minimum healthy time.
        rule.min_healthy_time = {};
    }
    if (!health_.look(rule, seen, c.now)) {
        return;
    }
    if (alloc_->deployment_id.is_nil() && group_->type.empty() && !*health_.healthy() &&
        !seen.any_failed && seen.problem.empty()) {
        // A drain is waiting for this allocation, which may still become healthy.
        health_.ask_anew();
        return;
    }
    record_changed_ = true;
    status_changed_ = true;
    // Without a deployment, the existing task events are sufficient.
    if (*health_.healthy() || alloc_->deployment_id.is_nil()) {
        return;
    }
    const std::string why = why_unhealthy(health_);
    // Add the event only to the tasks that have failed, or else to those that keep restarting.
    const auto blame = [](const auto& runner) {
        const auto& trouble = runner->state().trouble;
        return runner->dead() && runner->failed() ? 2 : trouble && trouble->failures > 0 ? 1 : 0;
    };
    int worst = seen.any_failed ? 2 : 0;
    for (const auto& runner : tasks_) {
        worst = role_of(runner->task()) == Role::Main ? std::max(worst, blame(runner)) : worst;
    }
    for (const auto& runner : tasks_) {
        if (role_of(runner->task()) == Role::Main && blame(runner) == worst) {
            runner->say(c, events::unhealthy(why));
        }
    }
}

}  // namespace nl::client
