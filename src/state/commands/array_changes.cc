#include "state/commands/array_changes.h"

#include "base/check.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submit_marks.h"
#include "model/runs/submitted.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/item_controls.h"
#include "state/commands/alloc.h"
#include "state/commands/job.h"
#include "state/commands/job_amendment.h"
#include "state/queries/item_attempts.h"
#include "state/queries/items.h"
#include "state/tables.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace nl::state::commands {
namespace {

model::Job with_counts_of(const model::Job& known, model::Job fresh) {
    for (std::size_t i = 0; i < known.task_groups.size(); ++i) {
        fresh.task_groups[i].count = known.task_groups[i].count;
    }
    return fresh;
}

/// An input that an earlier version has run needs a new run, which alone can keep that result.
bool appends_new_inputs(const Tables& tables, const model::Job& known, const model::Job& fresh) {
    const model::TaskGroup& before = known.task_groups.front();
    const model::TaskGroup& after = fresh.task_groups.front();
    const Value::List* old = before.each.as_list();
    const Value::List* now = after.each.as_list();
    const auto rerun_mark = [](const model::Job& job) {
        const auto found = job.meta.find(model::kRerunMeta);
        return found == job.meta.end() ? "" : found->second;
    };
    if (feature_level(tables) < kAddedInputsLevel || old == nullptr || now == nullptr ||
        now->size() <= old->size() || after.count != std::ssize(*now) ||
        !std::ranges::equal(*old, std::span(*now).first(old->size())) ||
        work_hash(known, before) != work_hash(fresh, after) ||
        rerun_mark(known) != rerun_mark(fresh)) {
        return false;
    }
    std::set<std::string, std::less<>> added;
    for (std::size_t index = old->size(); index < now->size(); ++index) {
        added.insert(input_text(now, static_cast<std::uint32_t>(index)));
    }
    return std::ranges::none_of(
        item_attempts(item_records(tables, known.namespace_, known.id)),
        [&](const ItemAttempt& attempt) { return added.contains(attempt.input()); }
    );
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

bool has_same_item_limits(const model::TaskGroup& one, const model::TaskGroup& other) {
    return one.max_run_duration == other.max_run_duration &&
           one.reschedule_policy == other.reschedule_policy &&
           one.ephemeral_disk == other.ephemeral_disk &&
           std::ranges::equal(
               one.tasks, other.tasks, {}, &model::Task::resources, &model::Task::resources
           );
}

bool only_changes_limits(const Tables& tables, const model::Job& known, const model::Job& fresh) {
    const model::Submission submission = model::submission_of(known);
    if (feature_level(tables) < kArrayRepairsLevel || !submission.is_submitted ||
        !submission.is_array || known.stop || known.gang || known.multiregion ||
        fresh.task_groups.size() != 1) {
        return false;
    }
    const model::TaskGroup& before = known.task_groups.front();
    const model::Run* run = run_of_items(tables, known.namespace_, known.id, version_of_job(known));
    const model::RunStep* step =
        run == nullptr ? nullptr : tables.run_steps.find<StepByName>({run->id, before.name});
    const bool is_open = step != nullptr && !model::is_over(step->state) &&
                         run->state == model::RunState::Running && run->cancelled == 0;
    if (!is_open || before.tasks.size() != 1 || fresh.task_groups.front().tasks.size() != 1) {
        return false;
    }
    model::Job rest = fresh;
    model::TaskGroup& group = rest.task_groups.front();
    group.tasks.front().resources = before.tasks.front().resources;
    group.ephemeral_disk = before.ephemeral_disk;
    group.max_run_duration = before.max_run_duration;
    group.reschedule_policy = before.reschedule_policy;
    group.max_parallel = before.max_parallel;
    if (appends_new_inputs(tables, known, fresh)) {
        group.each = before.each;
        group.count = before.count;
        // These name the source of the inputs, and the upload that has them.
        rest.meta = known.meta;
        group.tasks.front().artifacts = before.tasks.front().artifacts;
    }
    rest.meta.erase(model::kMaxFailuresMeta);
    if (const auto limit = known.meta.find(model::kMaxFailuresMeta); limit != known.meta.end()) {
        rest.meta.insert(*limit);
    }
    return !spec_changed(known, rest);
}

void follow_new_limits(
    Applying& a, const model::Job& known, const model::Job& amended, const Range<AllocRow>& allocs
) {
    const model::Run* found =
        run_of_items(a.tables(), known.namespace_, known.id, version_of_job(known));
    NL_ASSERT(found != nullptr);
    model::Run run = *found;
    const model::TaskGroup& group = amended.task_groups.front();
    // As with a new version, repairing a paused array lets it go on.
    if (!has_same_item_limits(known.task_groups.front(), group)) {
        run.paused = false;
        if (model::JobSummary* summary = a.summary(known.namespace_, known.id)) {
            summary->paused = false;
        }
    }
    std::vector<AllocRow> outdated;
    for (const AllocView alloc : allocs) {
        if (version_of_job(alloc.job()) == version_of_job(known) && !alloc.terminal() &&
            !has_same_item_limits(alloc.group(), group)) {
            outdated.push_back(alloc.row());
        }
    }
    // An item that fails under its old limits has not had the repair, so it runs once more. The
    // scheduler and the run then also agree on that, although they read different retry policies.
    for (AllocRow& row : outdated) {
        AllocDetails details = all_details(row);
        details.desired_transition.force_reschedule = true;
        set_details(row, std::move(details));
        a.put_alloc(std::move(row), false);
    }
    // The leader reads the job of a run again when the run's row changes.
    a.put_run(std::move(run));
}

void retry_failed_items(Applying& a, const model::Job& job, const Range<AllocRow>& allocs) {
    const model::Run* run = run_of_items(a.tables(), job.namespace_, job.id, version_of_job(job));
    if (feature_level(a.tables()) < kRetryLevel || run == nullptr ||
        run->state != model::RunState::Running) {
        return;
    }
    const model::Run unchanged = *run;
    const model::Submission submission = model::submission_of(job);
    const bool may_retry =
        submission.runs_as_submitter || (submission.is_submitted && submission.is_array &&
                                         feature_level(a.tables()) >= kArrayRepairsLevel);
    AllocDesiredTransition retries;
    for (const AllocView alloc : allocs) {
        if (version_of_job(alloc.job()) == version_of_job(job) && may_retry &&
            is_retryable(alloc) && alloc.details().next_allocation.is_nil()) {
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
