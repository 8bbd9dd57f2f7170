#include "sched/reconcile/serving.h"

#include "model/runs/steps.h"
#include "state/queries/unreachable_allocs.h"

#include <algorithm>
#include <vector>

namespace nl::sched {
namespace {

const std::string& update_rule_of(const model::Service& service, const model::ServiceCheck& check) {
    return check.on_update.empty() ? service.on_update : check.on_update;
}

bool must_pass_all_checks(const model::Service* service) {
    return std::ranges::all_of(service->checks, [&](const model::ServiceCheck& check) {
        const std::string& rule = update_rule_of(*service, check);
        return rule.empty() || rule == "require_healthy";
    });
}

/// A standby fails the checks that updates ignore. A registration does not say which has failed,
/// but the tasks name those that keep failing.
bool fails_only_ignored_checks(const model::Service& service, const state::AllocView& alloc) {
    const auto is_ignored = [&](const model::ServiceCheck& check) {
        return update_rule_of(service, check) == "ignore";
    };
    if (!service.checks.empty() && std::ranges::all_of(service.checks, is_ignored)) {
        return true;
    }
    bool is_explained = false;
    for (const auto& entry : alloc.task_states()) {
        if (!entry.second.trouble) {
            continue;
        }
        for (const model::CheckTrouble& failing : entry.second.trouble->checks) {
            if (!failing.ended.is_zero() || failing.service != service.name) {
                continue;
            }
            const auto check =
                std::ranges::find(service.checks, failing.check, &model::ServiceCheck::name);
            if (check == service.checks.end() || !is_ignored(*check)) {
                return false;
            }
            is_explained = true;
        }
    }
    return is_explained;
}

}  // namespace

std::vector<const model::Service*> service_blocks_of(const model::TaskGroup& group) {
    std::vector<const model::Service*> out;
    for (const model::Service& service : group.services) {
        out.push_back(&service);
    }
    for (const model::Task& task : group.tasks) {
        for (const model::Service& service : task.services) {
            out.push_back(&service);
        }
    }
    return out;
}

bool do_checks_count(const model::TaskGroup& group) {
    const auto ignores_checks = [](const auto& rule) {
        return rule && !rule->health_check.empty() && rule->health_check != "checks";
    };
    return !ignores_checks(group.update) && !ignores_checks(group.migrate);
}

RequiredChecks required_checks_of(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    RequiredChecks out = RequiredChecks::Pass;
    for (const model::ServiceRegistration& row : snapshot.services_of_alloc(alloc.id())) {
        if (!row.unhealthy) {
            continue;
        }
        std::vector<const model::Service*> blocks = service_blocks_of(alloc.group());
        const auto is_other = [&](const model::Service* one) {
            return one->name != row.service_name;
        };
        // A name with variables matches no block, so any of them may be meant.
        if (!std::ranges::all_of(blocks, is_other)) {
            std::erase_if(blocks, is_other);
        }
        if (std::ranges::all_of(blocks, must_pass_all_checks)) {
            return RequiredChecks::Fail;
        }
        const bool is_excused = std::ranges::all_of(blocks, [&](const model::Service* one) {
            return one->checks.empty() || fails_only_ignored_checks(*one, alloc);
        });
        out = is_excused ? out : RequiredChecks::Unclear;
    }
    return out;
}

std::optional<WallTime> healthy_by_tasks_since(const state::AllocView& alloc) {
    const model::TaskGroup& group = alloc.group();
    const auto has_checks = [](const model::Service* one) { return !one->checks.empty(); };
    const bool ignores_checks = group.update && group.update->health_check == "task_states";
    if (alloc.client_status() != model::AllocClientStatus::Running ||
        (!ignores_checks && std::ranges::any_of(service_blocks_of(group), has_checks))) {
        return std::nullopt;
    }
    const auto states = alloc.task_states();
    WallTime since;
    for (const model::Task& task : group.tasks) {
        if (task.lifecycle && !task.lifecycle->sidecar) {
            continue;
        }
        const auto at = states.find(task.name);
        if (at == states.end() || at->second.state != "running") {
            return std::nullopt;
        }
        since = std::max(since, at->second.started_at);
    }
    return since;
}

bool takes_requests(const state::Snapshot& snapshot, const model::ServiceRegistration& instance) {
    const auto alloc = instance.unhealthy ? std::nullopt : snapshot.alloc(instance.alloc_id);
    return !instance.unhealthy && !(alloc && state::is_unreachable_system_alloc(snapshot, *alloc));
}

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
    const bool is_unhealthy =
        do_checks_count(group) && required_checks_of(snapshot, alloc) == RequiredChecks::Fail;
    if ((has_crashed && !has_running_task) || (is_unhealthy && has_failing_check(alloc))) {
        return Serving::Down;
    }
    return has_crashed || is_unhealthy ? Serving::Doubtful : Serving::Presumably;
}

}  // namespace nl::sched
