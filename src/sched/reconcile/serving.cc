#include "sched/reconcile/serving.h"

#include "model/runs/steps.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace nl::sched {
namespace {

bool must_pass_all_checks(const model::Service& service) {
    return std::ranges::all_of(service.checks, [&](const model::ServiceCheck& check) {
        const std::string& rule = check.on_update.empty() ? service.on_update : check.on_update;
        return rule.empty() || rule == "require_healthy";
    });
}

/// A standby fails the checks that updates ignore, and a registration does not say which has
/// failed.
bool has_unhealthy_service(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::TaskGroup& group = alloc.group();
    const auto ignores_checks = [](const auto& rule) {
        return rule && !rule->health_check.empty() && rule->health_check != "checks";
    };
    if (ignores_checks(group.update) || ignores_checks(group.migrate)) {
        return false;
    }
    std::set<std::string_view> strict;
    bool are_all_strict = true;
    const auto add = [&](const auto& services) {
        for (const model::Service& service : services) {
            if (must_pass_all_checks(service)) {
                strict.insert(service.name);
            } else {
                are_all_strict = false;
            }
        }
    };
    add(group.services);
    for (const model::Task& task : group.tasks) {
        add(task.services);
    }
    return std::ranges::any_of(snapshot.services_of_alloc(alloc.id()), [&](const auto& service) {
        return service.unhealthy && (are_all_strict || strict.contains(service.service_name));
    });
}

}  // namespace

bool has_failing_check(const state::AllocView& alloc) {
    return std::ranges::any_of(alloc.task_states(), [](const auto& entry) {
        const auto& trouble = entry.second.trouble;
        return trouble && std::ranges::any_of(trouble->checks, [](const auto& check) {
                   return check.ended.is_zero();
               });
    });
}

Serving serving_of(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall) {
    const model::TaskGroup& group = alloc.group();
    if (model::runs_to_completion(alloc.job(), group)) {
        return Serving::Presumably;
    }
    const Duration proof = group.migrate ? group.migrate->min_healthy_time : Duration{};
    bool has_crashed = false;
    bool has_running_task = false;
    for (const auto& entry : alloc.task_states()) {
        const model::TaskState& task = entry.second;
        const auto spec = std::ranges::find(group.tasks, entry.first, &model::Task::name);
        if (spec != group.tasks.end() && spec->lifecycle) {
            continue;
        }
        const bool has_failures = task.trouble && task.trouble->failures > 0;
        const bool is_paused = task.paused.ends_with("pause");
        has_running_task |= task.state == "running";
        has_crashed |= (task.state == "pending" && task.restarts > 0 && !is_paused) ||
                       (task.state == "running" && has_failures && wall - task.started_at < proof);
    }
    const bool is_unhealthy = has_unhealthy_service(snapshot, alloc);
    if ((has_crashed && !has_running_task) || (is_unhealthy && has_failing_check(alloc))) {
        return Serving::Down;
    }
    return has_crashed || is_unhealthy ? Serving::Doubtful : Serving::Presumably;
}

}  // namespace nl::sched
