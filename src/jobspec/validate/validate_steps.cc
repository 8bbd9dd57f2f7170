// Validates workflows: the dependencies between steps, and where workflow arguments are allowed.
#include "expr/filter.h"
#include "jobspec/step_graph.h"
#include "jobspec/validate/findings.h"
#include "jobspec/validate/validate_outputs.h"
#include "model/runs/steps.h"
#include "model/runs/stored_inputs.h"
#include "model/runs/submission.h"
#include "model/runs/submitted.h"

namespace nl::jobspec {

namespace {

constexpr std::int64_t kRunAllocationsMax = 10'000;
/// Every member's environment lists all members, and one variable may have 128 KiB.
constexpr std::int64_t kGangMembersMax = 2048;

void check_copies(const model::TaskGroup& group, const model::Job& job, Mistakes& out) {
    if (!group.when.empty()) {
        if (const auto filter = expr::Filter::parse(group.when); !filter) {
            out.add(
                "Task group {} has an invalid when expression: {}",
                group.name,
                filter.error().message
            );
        }
    }
    if (const auto allowed = allowed_failures(group.max_failed, group.count); !allowed) {
        out.add("Task group {}: {}", group.name, allowed.error().message);
    }
    if (group.max_parallel < 0) {
        out.add("Task group {}: max_parallel can't be negative", group.name);
    }
    const bool has_words =
        !group.each.is_null() || group.max_parallel != 0 || !group.max_failed.empty();
    if (has_words && !model::runs_to_completion(job, group)) {
        out.add(
            "Task group {} is a service: each, max_parallel and max_failed are valid only in batch "
            "groups",
            group.name
        );
    }
    if (group.each.is_null() || group.each.as_list() != nullptr ||
        (model::stored_inputs_count(group.each) > 0 && model::runs_as_submitter(group))) {
        return;
    }
    const std::string* text = group.each.as_string();
    const auto source = text == nullptr ? std::nullopt : step_value(*text);
    if (!source) {
        out.add(
            "Task group {}: each must be a list, a map of lists, or a value from an earlier step, "
            "such as \"${{from.list.tables}}\"",
            group.name
        );
    } else if (std::ranges::find(job.task_groups, source->step, &model::TaskGroup::name) ==
               job.task_groups.end()) {
        out.add("Task group {}: each refers to unknown step \"{}\"", group.name, source->step);
    }
}

/// Validates `after` in the job, its periodic block and its tasks.
void check_other_places(const model::Job& job, Mistakes& out) {
    const auto check = [&](std::string_view word, const auto& after, bool allow_services) {
        for (const model::Dependency& dependency : after) {
            const std::string text = external_dependency_error(dependency, allow_services);
            if (!text.empty()) {
                out.add("{}: {}", word, text);
            }
        }
    };
    std::vector<model::Dependency> external;
    for (const model::Dependency& dependency : job.after) {
        if (!dependency.name.starts_with(model::kSubmissionDependency)) {
            external.push_back(dependency);
        } else if (job.type != "batch" || dependency.name == model::kSubmissionDependency ||
                   !one_of(dependency.until, {"", "succeeded", "completed", "failed"})) {
            out.add(
                "After: {} must name a job that a batch job waits for until it has succeeded, "
                "completed or failed",
                quoted(dependency.name)
            );
        }
    }
    check("After", external, true);
    if (job.periodic) {
        check("Periodic.After", job.periodic->after, false);
    }
    for (const model::TaskGroup& group : job.task_groups) {
        const bool ordered =
            std::ranges::any_of(group.tasks, [](const auto& task) { return !task.after.empty(); });
        if (!ordered) {
            continue;
        }
        const auto named = named_tasks(group, model::runs_to_completion(job, group));
        for (const DependencyError& problem : find_dependency_errors(named, Among::Tasks)) {
            out.add("Task {} of group {}: {}", named[problem.step].name, group.name, problem.text);
        }
    }
}

void check_gang(const model::Job& job, Mistakes& out) {
    if (job.type != "batch") {
        out.add("Job type {} can't be a gang: gang is valid only in batch jobs", quoted(job.type));
    }
    if (model::is_workflow(job)) {
        out.add(
            "A gang's groups all start together, so it can't use workflow settings such as after, "
            "each or max_parallel"
        );
    }
    std::int64_t members = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        members += std::clamp<std::int64_t>(group.count, 0, INT32_MAX);
        if (group.disconnect || group.max_client_disconnect || group.stop_after_client_disconnect ||
            group.prevent_reschedule_on_lost) {
            out.add(
                "Task group {}: a gang restarts when one of its nodes is lost, so it can't have "
                "disconnect settings",
                group.name
            );
        }
    }
    if (members > kGangMembersMax) {
        out.add("this gang has {} allocations, but the limit is {}", members, kGangMembersMax);
    }
}

}  // namespace

void check_steps(const model::Job& job, Mistakes& out) {
    if (job.gang) {
        check_gang(job, out);
    }
    check_other_places(job, out);
    if (!model::is_workflow(job)) {
        return;
    }
    if (!one_of(job.type, {"service", "batch"})) {
        out.add(
            "Job type {} can't be a workflow: after, type and on_failure are valid only in service "
            "and batch jobs",
            quoted(job.type)
        );
        return;
    }
    if (!one_of(job.on_failure, {"", "finish", "stop"})) {
        out.add("on_failure must be finish or stop, not {}", quoted(job.on_failure));
    }
    std::vector<NamedStep> steps;
    std::int64_t allocations = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        if (!one_of(group.type, {"", "service", "batch"})) {
            out.add(
                "Task group {} has type {}: it must be service or batch",
                group.name,
                quoted(group.type)
            );
        }
        if (group.reuse.ns < 0) {
            out.add("Task group {}: reuse can't be negative", group.name);
        } else if (group.reuse.ns > 0 && !model::runs_to_completion(job, group)) {
            out.add("Task group {} is a service: reuse is valid only in batch groups", group.name);
        }
        check_copies(group, job, out);
        allocations += model::stored_inputs_count(group.each) > 0 ? 0 : group.count;
        steps.push_back({group.name, group.after, !model::runs_to_completion(job, group)});
    }
    if (allocations > kRunAllocationsMax) {
        out.add(
            "a run of this workflow has {} allocations, but the limit is {}",
            allocations,
            kRunAllocationsMax
        );
    }
    check_outputs(job, out);
    for (const DependencyError& problem : find_dependency_errors(steps)) {
        out.add("Task group {}: {}", steps[problem.step].name, problem.text);
    }
}

}  // namespace nl::jobspec
