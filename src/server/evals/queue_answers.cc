#include "server/evals/queue_answers.h"

#include "model/runs/steps.h"
#include "sched/turn.h"
#include "server/evals/queue_shape.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// The most waiting groups of one job that are tried. Each takes a scheduling pass.
constexpr std::size_t kGroupsTriedMax = 8;

/// Returns whether each of the groups could start an allocation, or the whole gang, under the
/// assumptions of `turn`. Returns nullopt if the job has nothing to place any more.
std::optional<bool> fits_without(
    sched::Turn turn,
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::Evaluation& eval,
    WallTime now
) {
    const std::vector<const model::TaskGroup*> groups = waiting_groups(job, eval);
    const std::size_t passes = std::min(groups.size(), job.gang ? 1 : kGroupsTriedMax);
    turn.is_forecast = true;
    for (std::size_t i = 0; !job.gang && i < job.task_groups.size(); ++i) {
        turn.behind.try_emplace(job.task_groups[i].name);
    }
    std::optional<bool> fits;
    for (const model::TaskGroup* group : GroupList(groups).first(passes)) {
        // Groups may take turns, so each one has the cluster to itself.
        auto entry = turn.behind.extract(group->name);
        const model::Plan plan = sched::schedule(
            {.eval = eval, .snapshot = snapshot, .now = now, .rng = Rng(0), .turn = &turn}
        );
        turn.behind.insert(std::move(entry));
        if (!plan.placements.empty()) {
            fits = true;
        } else if (plan.eval && plan.eval->failed_tg_allocs.contains(group->name)) {
            return false;
        }
    }
    return fits;
}

}  // namespace

bool is_paused_in_queue(const state::Snapshot& snapshot, const model::Job& job) {
    const auto is_paused = [&](const std::string& id) {
        const model::JobSummary* summary = snapshot.job_summary(job.namespace_, id);
        return summary != nullptr && summary->paused;
    };
    return is_paused(job.id) || (!job.parent_id.empty() && is_paused(job.parent_id));
}

const QueueAnswers::BatchWork& QueueAnswers::batch_work(const state::Snapshot& snapshot) {
    if (batch_work_) {
        return *batch_work_;
    }
    BatchWork& work = batch_work_.emplace(BatchWork{});
    for (const state::AllocView alloc : snapshot.allocs()) {
        if (!model::runs_to_completion(alloc.job(), alloc.group())) {
            continue;
        }
        if (alloc.holds_resources()) {
            work.running.push_back(alloc.id());
        }
        const WallTime changed{alloc.holds_resources() ? alloc.create_time() : alloc.modify_time()};
        work.last_change = std::max(work.last_change, changed);
    }
    return work;
}

QueueAnswer QueueAnswers::of(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::Evaluation& eval,
    WallTime now
) {
    if (is_paused_in_queue(snapshot, job)) {
        return {};
    }
    const std::vector<const model::TaskGroup*> groups = waiting_groups(job, eval);
    Fit own;
    Fit& fit = needs_own_line(snapshot, job, groups)
                   ? own
                   : by_shape_[shape_key(job, eval.priority, groups)];
    const BatchWork& work = batch_work(snapshot);
    if (!fit.eventually) {
        fit.eventually =
            fits_without({.ended = work.running, .is_eventual = true}, snapshot, job, eval, now);
    }
    if (!fit.eventually.value_or(true)) {
        return {.standing = QueueStanding::Unfit};
    }
    const WallTime overdue =
        std::max(work.last_change, WallTime{eval.modify_time}) + kIdleReservationLimit;
    if (now < overdue) {
        return {.until = overdue};
    }
    if (!fit.now) {
        fit.now = fits_without({}, snapshot, job, eval, now);
    }
    return {.standing = fit.now.value_or(false) ? QueueStanding::Held : QueueStanding::Moving};
}

}  // namespace nl::server
