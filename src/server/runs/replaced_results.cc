#include "server/runs/replaced_results.h"

#include "model/runs/item_indexes.h"
#include "model/runs/submission.h"
#include "state/queries/items.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace nl::server {
namespace {

struct ArrayRun {
    /// Empty if its version is no longer stored.
    std::set<std::string> listed;
    std::vector<const model::ItemRecord*> started;
};

std::map<std::uint64_t, ArrayRun> earlier_array_runs(
    const state::Snapshot& snapshot, const model::Job& job
) {
    std::map<std::uint64_t, ArrayRun> out;
    for (const model::ItemRecord& record :
         state::item_records(snapshot.tables(), job.namespace_, job.id)) {
        if (record.group->job_create_index == job.create_index &&
            record.group->job_version < job.version && !record.started.is_zero()) {
            out[record.group->job_version].started.push_back(&record);
        }
    }
    for (auto& [version, run] : out) {
        const auto stored = snapshot.job_version(job.namespace_, job.id, version);
        const Value::List* inputs =
            stored == nullptr ? nullptr : stored->task_groups.at(0).each.as_list();
        for (std::uint32_t index = 0; inputs != nullptr && index < inputs->size(); ++index) {
            run.listed.insert(state::input_text(inputs, index));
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
        if (step == nullptr) {
            continue;
        }
        std::set<Uuid> kept;
        for (const model::ReusedItem& item : step->reused) {
            kept.insert(item.alloc_id);
        }
        std::map<std::uint32_t, std::string_view> input_at;
        for (const model::ItemRecord* record : later->second.started) {
            input_at[record->index] = record->input;
        }
        for (auto earlier = runs.begin(); earlier != later; ++earlier) {
            const auto is_new = [&](const model::ItemRecord* record) {
                return !earlier->second.listed.contains(record->input);
            };
            const bool replaces_any =
                shares_indexes || std::ranges::any_of(later->second.started, is_new);
            for (const model::ItemRecord* record : earlier->second.started) {
                const auto other = input_at.find(record->index);
                const bool lost_index = other != input_at.end() && other->second != record->input;
                if ((replaces_any || lost_index) && !kept.contains(record->alloc_id)) {
                    out.insert(record->alloc_id);
                }
            }
        }
    }
    return out;
}

}  // namespace nl::server
