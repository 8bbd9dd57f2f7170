#include "state/commands/array_changes.h"

#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/item_controls.h"
#include "state/commands/alloc.h"
#include "state/commands/job.h"
#include "state/commands/job_amendment.h"
#include "state/features.h"
#include "state/queries/items.h"
#include "state/tables.h"

#include <algorithm>

namespace nl::state::commands {
namespace {

model::Job with_counts_of(const model::Job& known, model::Job fresh) {
    for (std::size_t i = 0; i < known.task_groups.size(); ++i) {
        fresh.task_groups[i].count = known.task_groups[i].count;
    }
    return fresh;
}

}  // namespace

bool only_resizes(const model::Job& known, const model::Job& fresh) {
    if (known.type != "batch" || known.stop || known.status == "dead" || known.gang ||
        known.periodic || (known.parameterized_job && !known.dispatched) ||
        known.task_groups.size() != fresh.task_groups.size()) {
        return false;
    }
    model::Job rest = with_counts_of(known, fresh);
    rest.priority = known.priority;
    for (std::size_t i = 0; i < known.task_groups.size(); ++i) {
        rest.task_groups[i].max_parallel = known.task_groups[i].max_parallel;
    }
    return !spec_changed(known, rest);
}

bool resizes_open_steps(
    const Tables& tables,
    const model::Job& known,
    const Range<AllocRow>& allocs,
    const model::Job& fresh
) {
    if (!only_resizes(known, fresh)) {
        return false;
    }
    const model::Run* run = run_of_items(tables, known.namespace_, known.id, version_of_job(known));
    for (std::size_t i = 0; i < known.task_groups.size(); ++i) {
        const model::TaskGroup& group = known.task_groups[i];
        const std::int64_t count = fresh.task_groups[i].count;
        const model::RunStep* step =
            run == nullptr ? nullptr : tables.run_steps.find<StepByName>({run->id, group.name});
        const bool is_open = step == nullptr || !model::is_over(step->state);
        const auto is_dropped = [&](const AllocView& alloc) {
            return version_of_job(alloc.job()) == version_of_job(known) &&
                   alloc.task_group() == group.name && alloc.name_index() >= count;
        };
        if (count != group.count &&
            (!is_open || !group.each.is_null() || std::ranges::any_of(allocs, is_dropped))) {
            return false;
        }
    }
    return only_steers(known, allocs, with_counts_of(known, fresh));
}

bool has_items_to_resume(
    const Tables& tables, const model::Job& job, const Range<AllocRow>& allocs
) {
    if (job.type != "batch" || job.stop || job.status != "dead") {
        return false;
    }
    if (const model::Run* run = run_of_items(tables, job.namespace_, job.id, version_of_job(job))) {
        // A run of several steps is retried in place.
        return run->steps == 1 && run->state != model::RunState::Succeeded;
    }
    return std::ranges::any_of(allocs, [&](const AllocView& alloc) {
        return version_of_job(alloc.job()) == version_of_job(job) && is_retryable(alloc);
    });
}

void retry_failed_items(Applying& a, const model::Job& job, const Range<AllocRow>& allocs) {
    const model::Run* run = run_of_items(a.tables(), job.namespace_, job.id, version_of_job(job));
    if (feature_level(a.tables()) < kRetryLevel || run == nullptr ||
        run->state != model::RunState::Running) {
        return;
    }
    const model::Run unchanged = *run;
    AllocDesiredTransition retries;
    for (const AllocView alloc : allocs) {
        if (version_of_job(alloc.job()) == version_of_job(job) &&
            model::runs_as_submitter(alloc.group()) && is_retryable(alloc) &&
            alloc.details().next_allocation.is_nil()) {
            retries.items.push_back({alloc.id(), retry_transition(alloc)});
        }
    }
    restore_cancelled_items(a, unchanged);
    const model::RunStep* step =
        retries.items.empty()
            ? nullptr
            : a.tables().run_steps.find<StepByName>({unchanged.id, job.task_groups.front().name});
    if (step == nullptr) {
        return;
    }
    // This voids a command with which the leader may be about to end the step.
    a.put_run_step(model::RunStep(*step));
    a.put_run(unchanged);
    static_cast<void>(apply(a, retries));
}

}  // namespace nl::state::commands
