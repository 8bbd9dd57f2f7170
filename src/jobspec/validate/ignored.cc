#include "jobspec/validate/ignored.h"

#include "jobspec/admit.h"
#include "jobspec/validate/findings.h"
#include "model/runs/stored_inputs.h"

#include <algorithm>

namespace nl::jobspec {
namespace {

void find_ignored_in_logs(
    const Box<model::LogConfigSpec>& logs, std::string_view where, Mistakes& out
) {
    if (logs && logs->enabled) {
        out.add("{}: logs.enabled has no effect; use disabled = true or false", where);
    }
}

void find_ignored_in_service(
    const model::ServiceSpec& service, std::string_view where, Mistakes& out
) {
    if (service.check_restart && service.checks.empty()) {
        out.add("{}: check_restart has no effect in a service without checks", where);
    }
    if (service.connect && service.connect->sidecar_task) {
        find_ignored_in_logs(service.connect->sidecar_task->log_config, where, out);
    }
    for (const model::ServiceCheckSpec& check : service.checks) {
        if (!check.advertise.empty()) {
            out.add("{}: check.advertise has no effect", where);
        }
        if (check.success_before_passing < 0 || check.failures_before_critical < 0 ||
            check.failures_before_warning < 0) {
            out.add(
                "{}: negative values of success_before_passing, failures_before_critical and "
                "failures_before_warning are treated as 0",
                where
            );
        }
    }
}

void find_ignored_in_task(const model::TaskSpec& task, std::string_view where, Mistakes& out) {
    if (task.vault && !task.vault->policies.empty()) {
        out.add(
            "{}: vault.policies has no effect; the Vault role determines what the task may read",
            where
        );
    }
    find_ignored_in_logs(task.log_config, where, out);
    if (task.identity && !task.identity->audience.empty() &&
        task.identity->audience != std::vector<std::string>{std::string(kDefaultAudience)}) {
        out.add(
            "{}: aud has no effect on the default identity, whose audience is always {}; give the "
            "identity a name",
            where,
            kDefaultAudience
        );
    }
    if (task.resources && task.resources->disk_mb.value_or(0) != 0) {
        out.add(
            "{}: resources.disk has no effect; set the size in the group's ephemeral_disk block",
            where
        );
    }
    for (const model::ServiceSpec& service : task.services) {
        find_ignored_in_service(service, where, out);
    }
}

}  // namespace

std::vector<std::string> ignored_settings(const model::JobSpec& job) {
    Mistakes out;
    for (const model::TaskGroupSpec& group : job.task_groups) {
        const std::string name = group.name.value_or("");
        const Value::List* items = group.each.as_list();
        const std::int64_t copies =
            items != nullptr ? static_cast<std::int64_t>(items->size())
                             : std::max<std::int64_t>(model::stored_inputs_count(group.each), 1);
        if (!group.each.is_null() && group.count.value_or(copies) != copies) {
            out.add(
                "Group {}: count has no effect with each, which runs one allocation per item",
                quoted(name)
            );
        }
        if (copies == 0) {
            out.add("Group {}: each is empty, so the group runs nothing", quoted(name));
        }
        for (const model::ServiceSpec& service : group.services) {
            find_ignored_in_service(
                service,
                fmt::format("Group {}, service {}", quoted(name), quoted(service.name)),
                out
            );
        }
        for (const model::TaskSpec& task : group.tasks) {
            find_ignored_in_task(task, fmt::format("Task {}", quoted(name + "." + task.name)), out);
        }
    }
    return out.list();
}

}  // namespace nl::jobspec
