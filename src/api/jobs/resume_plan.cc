#include "api/jobs/resume_plan.h"

#include "api/handling/writing.h"
#include "jobspec/step_graph.h"
#include "server/runs/earlier_results.h"
#include "server/runs/job_items.h"
#include "state/commands/array_changes.h"
#include "state/commands/job.h"
#include "state/commands/job_amendment.h"
#include "state/queries/items.h"

#include <algorithm>
#include <utility>

namespace nl::api {

Value plan_resume(const model::Job& job, const model::Job* old, const Context& context) {
    if (old == nullptr || old->type != "batch" || job.type != "batch" || job.stop ||
        !is_scheduled(job)) {
        return {};
    }
    const state::Snapshot& snapshot = context.state;
    const auto allocs = snapshot.allocs_of_job(old->namespace_, old->id);
    const bool keeps_anyway =
        commands::spec_changed(*old, job)
            ? commands::only_steers(*old, allocs, job) || commands::only_resizes(*old, job)
            : !commands::has_items_to_resume(snapshot.tables(), *old, allocs);
    if (keeps_anyway) {
        return {};
    }
    model::Job next = job;
    next.create_index = old->create_index;
    next.version = old->version + 1;
    const jobspec::StepGraph graph(next);
    const auto results = server::kept_results(snapshot, next, graph);
    const auto is_kept = [&](const jobspec::StepGraph::Edge& edge) {
        return graph[edge.step].serves || results.at(edge.step) != nullptr;
    };
    Value::List steps;
    Value::List kept_steps;
    std::int64_t kept_items = 0;
    for (std::uint32_t i = 0; i < results.size(); ++i) {
        const model::TaskGroup& group = next.task_groups[i];
        (results[i] != nullptr ? kept_steps : steps).emplace_back(group.name);
        if (results[i] != nullptr) {
            kept_items += results[i]->done;
        } else if (!graph[i].after_all && std::ranges::all_of(graph[i].after, is_kept)) {
            // Inputs that an earlier step has written stay the same, because that step is kept.
            const model::Run* run = snapshot.run_of_version(*old);
            const model::RunStep* step =
                run != nullptr ? snapshot.run_step(run->id, group.name) : nullptr;
            model::Inputs inputs = state::inputs_of(snapshot.tables(), next, group);
            if (!inputs && !group.each.is_null() && step != nullptr) {
                inputs = step->items.as_list();
            }
            kept_items += model::count_reused_items(server::resumable_items(
                snapshot, next, group, inputs, !graph[i].next.empty(), context.wall
            ));
        }
    }
    const auto launched =
        server::launched_version(snapshot, snapshot.job(old->namespace_, old->id));
    const bool is_over = old->stop || old->status == "dead";
    const model::JobItems items =
        server::job_items(snapshot, *launched, is_over, server::ListedItems::None);
    return Value::Map{
        {"Steps", std::move(steps)},
        {"KeptSteps", std::move(kept_steps)},
        {"Items", items.total},
        {"SucceededItems", items.succeeded},
        {"KeptItems", kept_items}
    };
}

}  // namespace nl::api
