#include "server/runs/run_input.h"

#include "model/runs/output.h"
#include "model/runs/reused_outputs.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "server/runs/earlier_results.h"
#include "server/runs/empty_lists.h"
#include "state/queries/item_controls.h"
#include "state/queries/items.h"
#include "state/queries/run_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace nl::server {
namespace {

/// Returns the addresses of a service step's ports, by label.
ValueMap addresses_of(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view group
) {
    ValueMap out;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        const model::AllocatedResources* own = alloc.own_resources();
        if (alloc.terminal() || alloc.task_group() != group || own == nullptr || !own->shared) {
            continue;
        }
        for (const model::AllocatedPortMapping& port : own->shared->ports) {
            out.insert_or_assign(port.label, fmt::format("{}:{}", port.host_ip, port.value));
        }
    }
    return out;
}

/// The step that an artifact reads.
struct SourceStep {
    /// "STEP" or "job.JOB/STEP".
    std::string_view path{};
    const model::RunStep* step{nullptr};
};

/// Finds the step in the run `own`, which may be null, or in another job's latest run.
SourceStep source_step(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::Run* own,
    std::string_view source
) {
    constexpr std::string_view kOtherJob = "job.";
    if (!source.starts_with(model::kOutputSource)) {
        return {};
    }
    source.remove_prefix(model::kOutputSource.size());
    const model::Run* run = own;
    std::size_t begin = 0;
    if (source.starts_with(kOtherJob) && source.contains('/')) {
        begin = source.find('/') + 1;
        const std::string id =
            model::output_text(source.substr(kOtherJob.size(), begin - 1 - kOtherJob.size()));
        const auto other = snapshot.job(job.namespace_, id);
        run = other == nullptr ? nullptr : snapshot.latest_run(*other);
    }
    const std::string_view path = source.substr(0, source.find('/', begin));
    return {path, run == nullptr ? nullptr : snapshot.run_step(run->id, path.substr(begin))};
}

/// Tells the allocation where earlier runs have left the files that its artifacts read.
void locate_input_files(
    protocol::PushedAlloc& pushed,
    const state::Snapshot& snapshot,
    const state::AllocView& view,
    const model::Run* run
) {
    const model::Job& job = view.job();
    for (const model::Task& task : view.group().tasks) {
        for (const model::TaskArtifact& artifact : task.artifacts) {
            const auto [path, step] = source_step(snapshot, job, run, artifact.getter_source);
            if (step == nullptr) {
                continue;
            }
            const model::Run* earlier =
                step->taken_from.is_nil() ? nullptr : snapshot.run(step->taken_from);
            if (earlier != nullptr && path == step->name) {
                pushed.alloc.run_outputs[step->name] =
                    model::output_run_name(earlier->job_id, job.parent_id, earlier->job_version);
            }
            if (step->reused.empty()) {
                continue;
            }
            std::string attempts = model::reused_attempts(step->reused);
            if (std::ssize(step->reused) == step->count) {
                attempts += model::kNoOtherAttempts;
            }
            pushed.alloc.run_outputs[fmt::format("{}{}", model::kReusedOutputsKey, path)] =
                std::move(attempts);
        }
    }
}

/// The output values of a run's steps, as seen by each group.
class GivenValues {
public:
    GivenValues(const state::Snapshot& snapshot, const model::Job& job, const model::Run& run)
        : all_(state::values_of_run(snapshot, run)) {
        for (const model::TaskGroup& group : job.task_groups) {
            const model::RunStep* step = snapshot.run_step(run.id, group.name);
            if (step != nullptr && has_no_copies(group, step->state, step->count)) {
                without_copies_.push_back(group.name);
            }
        }
    }

    const ValueMap& of(const model::TaskGroup& group) {
        if (without_copies_.empty()) {
            return all_;
        }
        const auto [known, fresh] = by_group_.try_emplace(group.name);
        if (fresh) {
            known->second = all_;
            add_empty_lists(known->second, without_copies_, group);
        }
        return known->second;
    }

private:
    ValueMap all_;
    std::vector<std::string> without_copies_;
    std::map<std::string, ValueMap> by_group_;
};

/// Jobs with at most this many groups and fan-out items are sent to nodes in full.
constexpr std::size_t kWholeJobParts = 16;

/// Copies a struct without one of its members. Copying thousands of groups or items only to drop
/// them would take milliseconds.
template <class T>
T copy_without(const T& whole, const void* omitted) {
    std::vector<const void*> members;
    visit_fields(whole, [&](const FieldInfo&, const auto& member) { members.push_back(&member); });
    T out;
    auto from = members.begin();
    visit_fields(out, [&](const FieldInfo&, auto& member) {
        if (const void* source = *from++; source != omitted) {
            member = *static_cast<const std::remove_reference_t<decltype(member)>*>(source);
        }
    });
    return out;
}

/// Copies a job with only one group. A workflow may have thousands, but an allocation needs only
/// its own.
std::shared_ptr<const model::Job> with_group(const model::Job& job, std::string_view name) {
    auto out = std::make_shared<model::Job>(copy_without(job, &job.task_groups));
    const auto group = std::ranges::find(job.task_groups, name, &model::TaskGroup::name);
    if (group != job.task_groups.end()) {
        // Each allocation carries its own item.
        out->task_groups.push_back(copy_without(*group, &group->each));
        out->task_groups.back().each =
            group->each.as_list() != nullptr ? Value(Value::List()) : group->each;
    }
    // The settings that made the job a workflow may be in a removed group.
    if (out->on_failure.empty()) {
        out->on_failure = "finish";
    }
    return out;
}

void send_groups_only(protocol::AllocChanges& changes) {
    const auto is_large = [](const auto& job) {
        const auto has_many_items = [](const model::TaskGroup& group) {
            const Value::List* items = group.each.as_list();
            return items != nullptr && items->size() > kWholeJobParts;
        };
        return model::is_workflow(*job) && (job->task_groups.size() > kWholeJobParts ||
                                            std::ranges::any_of(job->task_groups, has_many_items));
    };
    if (std::ranges::none_of(changes.jobs, is_large)) {
        return;
    }
    const auto whole = std::exchange(changes.jobs, {});
    std::map<std::pair<std::uint64_t, std::string>, std::uint64_t> sent;
    for (protocol::PushedAlloc& pushed : changes.changed) {
        if (pushed.job == 0) {
            continue;
        }
        const auto& job = whole[pushed.job - 1];
        const std::string group = is_large(job) ? pushed.alloc.task_group : "";
        const auto [at, fresh] = sent.try_emplace({pushed.job, group}, changes.jobs.size() + 1);
        if (fresh) {
            changes.jobs.push_back(group.empty() ? job : with_group(*job, group));
        }
        pushed.job = at->second;
    }
}

/// A frame has up to protocol::kMaxAllocsPerFrame allocations. A sequence may run fewer items than
/// it has reserved.
constexpr std::size_t kFollowingBytesMax = 48U << 10;

void add_submitted_items(protocol::AllocChanges& changes, const state::Snapshot& snapshot) {
    if (std::ranges::none_of(changes.jobs, [](const auto& job) {
            return std::ranges::any_of(job->task_groups, model::runs_as_submitter);
        })) {
        return;
    }
    for (protocol::PushedAlloc& pushed : changes.changed) {
        const auto view = snapshot.alloc(pushed.alloc.id);
        if (!view || view->terminal()) {
            continue;
        }
        const std::vector<std::int64_t> restarts = state::count_earlier_attempts(snapshot, *view);
        pushed.alloc.item_restarts = restarts.front();
        if (!pushed.alloc.sequence || pushed.alloc.sequence->is_ending) {
            continue;
        }
        const model::Inputs inputs =
            state::inputs_of(snapshot.tables(), view->job(), view->group());
        std::size_t bytes = 0;
        for (std::size_t i = 1; i < restarts.size() && bytes < kFollowingBytesMax; ++i) {
            const Value& input = inputs.at(view->name_index() + i);
            bytes += input.as_string() != nullptr ? input.as_string()->size() : kFollowingBytesMax;
            pushed.alloc.sequence->following.push_back({input, restarts[i]});
        }
    }
}

}  // namespace

void add_run_input(protocol::AllocChanges& changes, const state::Snapshot& snapshot) {
    add_submitted_items(changes, snapshot);
    if (std::ranges::none_of(changes.jobs, [](const auto& job) {
            return model::is_workflow(*job) || reads_outputs(*job, model::kOutputSource);
        })) {
        return;
    }
    // Thousands of copies may begin together.
    std::map<Uuid, GivenValues> values;
    for (protocol::PushedAlloc& pushed : changes.changed) {
        const auto view = snapshot.alloc(pushed.alloc.id);
        if (!view || view->terminal()) {
            continue;
        }
        const model::Job& job = view->job();
        const model::Run* run = model::is_workflow(job) ? snapshot.run_of_version(job) : nullptr;
        locate_input_files(pushed, snapshot, *view, run);
        if (run == nullptr) {
            continue;
        }
        auto known = values.find(run->id);
        if (known == values.end()) {
            known = values.emplace(run->id, GivenValues(snapshot, job, *run)).first;
        }
        pushed.alloc.run_values = known->second.of(view->group());
        pushed.alloc.run_item = state::item_of(snapshot, *view, *run);
        for (const model::Dependency& dependency : view->group().after) {
            const auto other =
                std::ranges::find(job.task_groups, dependency.name, &model::TaskGroup::name);
            if (other != job.task_groups.end() && !model::runs_to_completion(job, *other)) {
                pushed.alloc.run_values.insert_or_assign(
                    dependency.name, addresses_of(snapshot, job, dependency.name)
                );
            }
        }
    }
    send_groups_only(changes);
}

}  // namespace nl::server
