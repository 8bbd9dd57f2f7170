#include "server/runs/replaced_results.h"

#include "model/runs/item_indexes.h"
#include "model/runs/submission.h"
#include "state/queries/item_attempts.h"
#include "state/queries/items.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::server {
namespace {

struct ArrayRun {
    /// Null if its version is no longer stored.
    std::shared_ptr<const model::Job> job;
    /// Ordered by index.
    std::vector<state::ItemAttempt> started;
};

std::map<std::uint64_t, ArrayRun> earlier_array_runs(
    const state::Snapshot& snapshot, const model::Job& job
) {
    std::map<std::uint64_t, ArrayRun> out;
    for (const state::ItemAttempt attempt :
         state::item_attempts(state::item_records(snapshot.tables(), job.namespace_, job.id))) {
        const model::ItemGroup& group = *attempt.record->group;
        if (group.job_create_index == job.create_index && group.job_version < job.version &&
            !attempt.record->started.is_zero()) {
            out[group.job_version].started.push_back(attempt);
        }
    }
    for (auto& [version, run] : out) {
        run.job = snapshot.job_version(job.namespace_, job.id, version);
    }
    return out;
}

/// Returns true if `later` has started an input that `earlier` did not list.
bool has_run_new_input(
    const state::Snapshot& snapshot, const ArrayRun& earlier, const ArrayRun& later
) {
    if (earlier.job == nullptr) {
        return true;
    }
    const model::TaskGroup& group = earlier.job->task_groups.at(0);
    if (later.job != nullptr && later.job->task_groups.at(0).each == group.each) {
        return false;
    }
    std::set<std::string_view> unlisted;
    for (const state::ItemAttempt& attempt : later.started) {
        unlisted.insert(attempt.input());
    }
    const model::Inputs inputs = state::inputs_of(snapshot.tables(), *earlier.job, group);
    for (std::uint32_t index = 0; index < inputs.size(); ++index) {
        unlisted.erase(state::input_text(inputs, index));
    }
    return !unlisted.empty();
}

bool has_lost_index(const state::ItemAttempt& attempt, const ArrayRun& later) {
    const auto other =
        std::ranges::lower_bound(later.started, attempt.index, {}, &state::ItemAttempt::index);
    return other != later.started.end() && other->index == attempt.index &&
           other->input() != attempt.input();
}

/// Marks the indexes of an earlier version whose results the step has kept.
std::vector<bool> kept_indexes(const model::RunStep& step, std::uint64_t version) {
    std::vector<bool> out;
    for (const model::ReusedItem& item : step.reused) {
        if (item.job_version == version) {
            out.resize(std::max<std::size_t>(out.size(), item.earlier_index + item.further + 1));
            std::fill_n(out.begin() + item.earlier_index, item.further + 1, true);
        }
    }
    return out;
}

}  // namespace

std::set<Uuid> replaced_results(const state::Snapshot& snapshot, const model::Job& job) {
    std::set<Uuid> out;
    if (const model::Submission submission = model::submission_of(job);
        !submission.is_submitted || !submission.is_array) {
        return out;
    }
    const model::TaskGroup& group = job.task_groups.front();
    const bool shares_indexes = model::stores_results_by_index(job, group);
    const auto runs = earlier_array_runs(snapshot, job);
    for (auto later = runs.begin(); later != runs.end(); ++later) {
        const model::Run* run = state::run_of_items(
            snapshot.tables(), job.namespace_, job.id, {job.create_index, later->first}
        );
        const model::RunStep* step =
            run == nullptr ? nullptr : snapshot.run_step(run->id, group.name);
        for (auto earlier = runs.begin(); step != nullptr && earlier != later; ++earlier) {
            const bool replaces_any =
                shares_indexes || has_run_new_input(snapshot, earlier->second, later->second);
            const std::vector<bool> kept = kept_indexes(*step, earlier->first);
            for (const state::ItemAttempt& attempt : earlier->second.started) {
                const bool is_kept = attempt.index < kept.size() && kept[attempt.index] &&
                                     attempt.record->outcome == model::ItemOutcome::Succeeded;
                if (!is_kept && (replaces_any || has_lost_index(attempt, later->second))) {
                    out.insert(attempt.alloc_id());
                }
            }
        }
    }
    return out;
}

}  // namespace nl::server
