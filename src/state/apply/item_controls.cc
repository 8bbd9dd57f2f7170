#include "state/apply/item_controls.h"

#include "model/runs/submission.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitted.h"
#include "state/apply/applied_level.h"
#include "state/queries/attempts.h"
#include "state/queries/item_controls.h"
#include "state/queries/items.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::state {
namespace {

/// Returns the value for model::kNumbersMeta.
std::string take_item_numbers(Applying& a, std::int64_t count) {
    ClusterMetaTable& table = a.tables().cluster_meta;
    const Slot slot = table.slot_of<Only<ClusterMeta>>(TextKey{});
    // The feature level is stored in that row, so it exists.
    ClusterMeta meta = *table.at(slot);
    const bool wraps = count > model::kItemNumberMax - meta.last_item_number;
    const std::int64_t first = wraps ? 1 : meta.last_item_number + 1;
    const std::int64_t last = first + count - 1;
    meta.last_item_number = last;
    a.touch(TableId::ClusterMeta);
    table.put(a.heap(), slot, std::move(meta));
    return fmt::format("{}-{}", first, last);
}

/// Returns the unfinished step of a run that has only one, or null.
const model::RunStep* only_open_step(const Tables& tables, const model::Run& run) {
    const auto steps = tables.run_steps.range<StepByName>({run.id, {}}, {run.id, kLastText});
    const bool is_open = run.steps == 1 && !steps.empty() && !is_over((*steps.begin()).state);
    return is_open ? &*steps.begin() : nullptr;
}

/// Returns copies, because the caller changes the table.
std::vector<AllocRow> alloc_rows_of_run(const Tables& tables, const model::Run& run) {
    const auto owns = [&](const AllocRow& row) {
        const model::Job& job = AllocView(row).job();
        return job.id == run.job_id && job.namespace_ == run.namespace_;
    };
    std::vector<AllocRow> rows;
    for (const AllocView alloc : tables.allocs.owned<AllocByJob>(
             JobOwnedKey::of(run.namespace_, run.job_id, Uuid{}),
             JobOwnedKey::of(run.namespace_, run.job_id, kLastUuid),
             owns
         )) {
        if (version_of_job(alloc.job()) == VersionOfJob{run.job_create_index, run.job_version}) {
            rows.push_back(alloc.row());
        }
    }
    return rows;
}

}  // namespace

void stop_item(Applying& a, AllocRow row, std::string_view description) {
    AllocDetails details = all_details(row);
    row.desired = model::AllocDesiredStatus::Stop;
    // As after `alloc stop`, exiting with 0 is then no success (has_done_its_work).
    details.desired_transition.migrate = true;
    set_desired_description(row, details, description);
    set_details(row, std::move(details));
    row.modify_time = a.time().unix_ns;
    a.put_alloc(std::move(row), true);
}

std::shared_ptr<const model::Job> with_item_numbers(
    Applying& a, std::shared_ptr<const model::Job> job, const model::Job* known, bool is_submission
) {
    if (!model::submission_of(*job).runs_as_submitter ||
        feature_level(a.tables()) < kItemNumbersLevel) {
        return job;
    }
    model::Job numbered = *job;
    numbered.meta.erase(model::kNumbersMeta);
    if (known != nullptr && known->meta.contains(model::kNumbersMeta)) {
        numbered.meta.insert(*known->meta.find(model::kNumbersMeta));
    } else if (known == nullptr && is_submission) {
        const std::int64_t count =
            std::clamp<std::int64_t>(job->task_groups[0].count, 1, model::kItemNumberMax);
        numbered.meta.emplace(model::kNumbersMeta, take_item_numbers(a, count));
    }
    return std::make_shared<const model::Job>(std::move(numbered));
}

void cancel_items(Applying& a, const model::Run& run, std::span<const std::uint32_t> indexes) {
    const model::RunStep* known = indexes.empty() ? nullptr : only_open_step(a.tables(), run);
    if (known == nullptr) {
        return;
    }
    model::RunStep step = *known;
    std::set<std::uint32_t> cancelled(indexes.begin(), indexes.end());
    std::erase_if(cancelled, [&](std::uint32_t index) { return index >= step.count; });
    std::vector<AllocRow> rows = alloc_rows_of_run(a.tables(), run);
    for (const AllocRow& row : rows) {
        const AllocView alloc(row);
        if (alloc.create_index() >= step.since || step.keeps_results) {
            cancelled.erase(
                cancelled.lower_bound(row.name_index - alloc.passed_items()),
                cancelled.lower_bound(row.name_index + (has_done_its_work(alloc) ? 1 : 0))
            );
        }
    }
    for (AllocRow& row : rows) {
        // An open sequence may be at another item by now, so it is stopped only when it closes.
        if (!AllocView(row).client_terminal() && cancelled.contains(row.name_index) &&
            AllocView(row).open_sequence() == nullptr) {
            stop_item(a, std::move(row), model::kItemCancelled);
        }
    }
    cancelled.insert(step.cancelled.begin(), step.cancelled.end());
    step.cancelled.assign(cancelled.begin(), cancelled.end());
    a.put_run_step(std::move(step));
}

void restore_cancelled_items(Applying& a, const model::Run& run) {
    const model::RunStep* known = only_open_step(a.tables(), run);
    if (known == nullptr || known->cancelled.empty()) {
        return;
    }
    model::RunStep step = *known;
    for (AllocRow& row : alloc_rows_of_run(a.tables(), run)) {
        // The next attempt must not overlap with one that is still exiting.
        if (!AllocView(row).client_terminal() && is_item_cancelled(&step, row.name_index) &&
            AllocView(row).open_sequence() == nullptr) {
            stop_item(a, std::move(row), model::kItemRequeued);
        }
    }
    step.cancelled.clear();
    a.put_run_step(std::move(step));
    // The leader reads a run again when its row changes.
    a.put_run(run);
}

void requeue_item(Applying& a, const AllocView& alloc) {
    if (!alloc.terminal()) {
        stop_item(a, alloc.row(), model::kItemRequeued);
    }
}

void restart_requeued_item(
    Applying& a, const AllocView& before, model::AllocClientStatus reported
) {
    const bool ends_requeued = before.server_terminal() && !before.client_terminal() &&
                               model::is_terminal(reported) &&
                               before.desired_description() == model::kItemRequeued;
    const JobRow* row =
        ends_requeued ? a.tables().jobs.find<JobByName>({before.namespace_(), before.job_id()})
                      : nullptr;
    if (row == nullptr || row->job->stop) {
        return;
    }
    // The leader cannot add it, because it may have proposed the report before the requeue.
    model::Evaluation eval;
    eval.id = Uuid::derived(before.id(), 0);
    eval.namespace_ = row->job->namespace_;
    eval.job_id = row->job->id;
    eval.job_modify_index = row->job->modify_index;
    eval.priority = row->job->priority;
    eval.type = row->job->type;
    eval.triggered_by = "alloc-stop";
    eval.status = model::EvalStatus::Pending;
    a.put_eval(std::move(eval));
}

}  // namespace nl::state
