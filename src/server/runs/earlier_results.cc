#include "server/runs/earlier_results.h"

#include "model/deploy_marks.h"
#include "model/runs/output.h"
#include "server/runs/replaced_results.h"
#include "state/queries/item_attempts.h"
#include "state/queries/items.h"
#include "state/queries/run_values.h"
#include "state/queries/submission_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

using model::StepState;

namespace {

bool may_be_same(const model::TaskGroup& before, const model::TaskGroup& after) {
    model::TaskGroup a = before;
    // The step's dependencies and count do not affect what it does.
    a.count = after.count;
    a.after = after.after;
    a.when = after.when;
    a.max_parallel = after.max_parallel;
    a.max_failed = after.max_failed;
    a.output = after.output;
    a.reuse = after.reuse;
    return a == after;
}

bool runs_once_per_release(const model::TaskGroup& group) {
    return std::ranges::any_of(group.tasks, [](const model::Task& task) {
        return task.meta.contains(model::kReleasedAtMeta);
    });
}

/// `deploy` makes such a step differ in each release, so an equal one means a rollback. An old
/// migration tool often fails on a newer schema.
const model::RunStep* result_of_same_release(
    const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    const model::RunStep* result = nullptr;
    bool is_deployed = false;
    for (const model::Run& run : snapshot.runs_of_job(job.namespace_, job.id)) {
        const auto version = snapshot.job_version(job.namespace_, job.id, run.job_version);
        if (version == nullptr || run.job_create_index != job.create_index ||
            run.job_version >= job.version) {
            continue;
        }
        const auto same =
            std::ranges::find(version->task_groups, group.name, &model::TaskGroup::name);
        if (same == version->task_groups.end()) {
            continue;
        }
        is_deployed = is_deployed || runs_once_per_release(*same);
        const model::RunStep* step = snapshot.run_step(run.id, group.name);
        if (step != nullptr && step->state == StepState::Succeeded && may_be_same(*same, group)) {
            result = step;
        }
    }
    return is_deployed ? result : nullptr;
}

}  // namespace

const model::RunStep* earlier_result(
    const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    const model::RunStep* result =
        job.type == "service" ? result_of_same_release(snapshot, job, group) : nullptr;
    if (result != nullptr) {
        return result;
    }
    const model::Run* newest = nullptr;
    // Prefer an older result of a step that ran over one that was skipped.
    const auto ran = [](const model::RunStep& step) { return step.state != StepState::Skipped; };
    const auto is_earlier = [&](const model::Run& run) {
        return run.job_create_index == job.create_index && run.job_version < job.version;
    };
    // A run that started afresh may have had new data, so the results before it do not count.
    std::uint64_t first_version = 0;
    for (const model::Run& run : snapshot.runs_of_job(job.namespace_, job.id)) {
        if (is_earlier(run) && !run.resumes) {
            first_version = std::max(first_version, run.job_version);
        }
    }
    for (const model::Run& run : snapshot.runs_of_job(job.namespace_, job.id)) {
        if (!is_earlier(run) || run.job_version < first_version) {
            continue;
        }
        const model::RunStep* step = snapshot.run_step(run.id, group.name);
        if (step == nullptr || (step->state != StepState::Succeeded &&
                                step->state != StepState::Failed && ran(*step))) {
            continue;
        }
        if (result == nullptr ||
            std::pair(ran(*result), newest->job_version) < std::pair(ran(*step), run.job_version)) {
            newest = &run;
            result = step;
        }
    }
    if (result == nullptr || result->state == StepState::Failed ||
        !state::submission_notes(snapshot, job, group).lost_results.empty()) {
        return nullptr;
    }
    const auto before = snapshot.job_version(job.namespace_, job.id, newest->job_version);
    if (before == nullptr) {
        return nullptr;
    }
    const auto same = std::ranges::find(before->task_groups, group.name, &model::TaskGroup::name);
    if (same == before->task_groups.end()) {
        return nullptr;
    }
    if (job.type != "batch") {
        return may_be_same(*same, group) ? result : nullptr;
    }
    // With another count or other inputs, only single items keep their results.
    const bool has_same_items = same->count == group.count && same->each == group.each;
    const bool has_same_work = (may_be_same(*same, group) && before->meta == job.meta) ||
                               state::work_hash(*before, *same) == state::work_hash(job, group);
    if (!has_same_items || !has_same_work) {
        return nullptr;
    }
    // A later run with other inputs may have been stopped after it had replaced some results.
    return replaced_results(snapshot, job).empty() ? result : nullptr;
}

std::vector<const model::RunStep*> kept_results(
    const state::Snapshot& snapshot, const model::Job& job, const jobspec::StepGraph& graph
) {
    std::vector<const model::RunStep*> results(graph.steps().size());
    std::vector<std::uint32_t> anew;
    for (std::uint32_t i = 0; i < results.size(); ++i) {
        if (graph[i].serves) {
            continue;
        }
        const model::RunStep* result = earlier_result(snapshot, job, job.task_groups[i]);
        if (result == nullptr) {
            anew.push_back(i);
        } else if (result->state == StepState::Succeeded) {
            results[i] = result;
        }
    }
    // A step after one that runs again may get different inputs, so it cannot reuse its result.
    for (const std::uint32_t i : graph.with_downstream(anew)) {
        results[i] = nullptr;
    }
    return results;
}

namespace {

/// A run of the job, or of another child of its parent.
struct OtherRun {
    const model::Run* run;
    std::shared_ptr<const model::Job> job;
};

std::vector<OtherRun> sibling_runs(const state::Snapshot& snapshot, const model::Job& job) {
    std::vector<OtherRun> out;
    const auto add = [&](std::string_view id) {
        for (const model::Run& run : snapshot.runs_of_job(job.namespace_, id)) {
            out.push_back({&run, snapshot.job_version(job.namespace_, id, run.job_version)});
        }
    };
    if (job.parent_id.empty()) {
        add(job.id);
    } else {
        for (const state::JobRow& child : snapshot.jobs_of_parent(job.namespace_, job.parent_id)) {
            add(child.job->id);
        }
    }
    return out;
}

/// Returns the run that produced the step's files.
Uuid origin_of(const model::RunStep& step) {
    return step.taken_from.is_nil() ? step.run_id : step.taken_from;
}

/// Returns true if a step of another job has succeeded since `then`, and so has newer output files.
bool has_newer(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view source, WallTime then
) {
    const std::size_t slash = std::min(source.find('/'), source.size());
    const std::string id = model::output_text(source.substr(0, slash));
    source.remove_prefix(std::min(slash + 1, source.size()));
    const std::string step(source.substr(0, source.find('/')));
    const auto in_runs_of = [&](std::string_view job) {
        return std::ranges::any_of(snapshot.runs_of_job(ns, job), [&](const model::Run& run) {
            const model::RunStep* known = snapshot.run_step(run.id, step);
            return known != nullptr && known->state == StepState::Succeeded && known->ended >= then;
        });
    };
    return in_runs_of(id) ||
           std::ranges::any_of(snapshot.jobs_of_parent(ns, id), [&](const state::JobRow& child) {
               return in_runs_of(child.job->id);
           });
}

bool has_same_inputs(const ReadyStep& of, const model::Run& then, WallTime began) {
    std::vector<std::uint32_t> open{of.step};
    std::set<std::uint32_t> before;
    while (!open.empty()) {
        const jobspec::StepGraph::Step& step = of.graph[open.back()];
        open.pop_back();
        const auto add = [&](std::uint32_t other) {
            if (before.insert(other).second) {
                open.push_back(other);
            }
        };
        for (const jobspec::StepGraph::Edge& edge : step.after) {
            add(edge.step);
        }
        for (std::uint32_t i = 0; step.after_all && i < of.graph.steps().size(); ++i) {
            if (!of.graph[i].cleans_up) {
                add(i);
            }
        }
    }
    for (const std::uint32_t other : before) {
        const model::RunStep* earlier = of.snapshot.run_step(then.id, of.graph[other].name);
        if (earlier == nullptr || state::values_of_step(of.snapshot, of.row_of(other)) !=
                                      state::values_of_step(of.snapshot, *earlier)) {
            return false;
        }
    }
    constexpr std::string_view kOfJob = "job.";
    for (const model::Task& task : of.job.task_groups[of.step].tasks) {
        for (const model::TaskArtifact& artifact : task.artifacts) {
            std::string_view source = artifact.getter_source;
            if (!source.starts_with(model::kOutputSource)) {
                continue;
            }
            source.remove_prefix(model::kOutputSource.size());
            if (source.starts_with(kOfJob)) {
                source.remove_prefix(kOfJob.size());
                if (has_newer(of.snapshot, of.job.namespace_, source, began)) {
                    return false;
                }
                continue;
            }
            const std::string name(source.substr(0, source.find('/')));
            const auto own = of.graph.find(name);
            const model::RunStep* earlier = of.snapshot.run_step(then.id, name);
            if (!own || earlier == nullptr || origin_of(of.row_of(*own)) != origin_of(*earlier)) {
                return false;
            }
        }
    }
    return true;
}

/// Returns true if that run's output files are still retained (drivers/outputs removes them).
bool outputs_are_retained(
    const model::Job& job, const std::vector<OtherRun>& all, const model::Run& run, WallTime now
) {
    const model::Retain retain = job.retain ? *job.retain : model::Retain{};
    if (!retain.size.empty()) {
        // Only the store knows how large they are.
        return false;
    }
    const std::int64_t most =
        retain.runs > 0 || retain.age.ns > 0 ? retain.runs : model::kOutputRunsDefault;
    const auto newer =
        std::ranges::count_if(all, [&](const OtherRun& one) { return one.run->began > run.began; });
    return (most == 0 || newer < most) && (retain.age.ns == 0 || now - run.began < retain.age);
}

}  // namespace

bool reads_outputs(const model::Job& job, std::string_view prefix) {
    const auto is_source = [&](const model::TaskArtifact& artifact) {
        return (artifact.getter_source + "/").starts_with(prefix);
    };
    return std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, [&](const model::Task& task) {
            return std::ranges::any_of(task.artifacts, is_source);
        });
    });
}

std::vector<model::ReusedItem> resumable_items(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Inputs& inputs,
    bool needs_values,
    WallTime now
) {
    const std::set<Uuid> replaced = replaced_results(snapshot, job);
    const std::set<std::string> lost = state::submission_notes(snapshot, job, group).lost_results;
    const auto is_intact = [&](const state::ItemAttempt& attempt) {
        return !replaced.contains(attempt.alloc_id()) &&
               (lost.empty() || !lost.contains(attempt.alloc_id().str()));
    };
    if (group.output.empty() && !needs_values) {
        return state::reusable_items(snapshot.tables(), job, group, inputs, is_intact);
    }
    const std::vector<OtherRun> all = sibling_runs(snapshot, job);
    const auto is_usable = [&](const state::VersionOfJob& version) {
        const model::Run* run =
            state::run_of_items(snapshot.tables(), job.namespace_, job.id, version);
        const model::RunStep* step =
            run == nullptr ? nullptr : snapshot.run_step(run->id, group.name);
        if (step == nullptr || group.output.empty()) {
            return step != nullptr;
        }
        // The files of a single copy are stored without its number.
        const bool has_same_names = !group.each.is_null() || (step->count > 1) == (group.count > 1);
        return has_same_names && outputs_are_retained(job, all, *run, now);
    };
    std::map<state::VersionOfJob, bool> known;
    return state::reusable_items(
        snapshot.tables(),
        job,
        group,
        inputs,
        [&](const state::ItemAttempt& attempt) {
            const auto [at, is_new] =
                known.try_emplace(state::version_of_job(*attempt.record->group));
            at->second = is_new ? is_usable(at->first) : at->second;
            return at->second && is_intact(attempt);
        }
    );
}

const model::RunStep* reusable_result(const ReadyStep& of, WallTime now) {
    const model::TaskGroup& group = of.job.task_groups[of.step];
    const std::vector<OtherRun> all = sibling_runs(of.snapshot, of.job);
    const model::RunStep* newest = nullptr;
    for (const OtherRun& other : all) {
        const model::RunStep* step =
            other.run->id == of.run.id ? nullptr : of.snapshot.run_step(other.run->id, group.name);
        // Skip reused results. They are considered in the run that produced them.
        if (step == nullptr || step->state != StepState::Succeeded || !step->taken_from.is_nil() ||
            now - step->ended > group.reuse || (newest != nullptr && newest->ended > step->ended) ||
            other.job == nullptr || other.job->create_index != other.run->job_create_index) {
            continue;
        }
        const auto same =
            std::ranges::find(other.job->task_groups, group.name, &model::TaskGroup::name);
        if (same != other.job->task_groups.end() && may_be_same(*same, group) &&
            same->output == group.output && step->items == of.row_of(of.step).items &&
            other.job->meta == of.job.meta && other.job->payload == of.job.payload &&
            (group.output.empty() || outputs_are_retained(of.job, all, *other.run, now)) &&
            has_same_inputs(of, *other.run, step->began)) {
            newest = step;
        }
    }
    return newest;
}

}  // namespace nl::server
