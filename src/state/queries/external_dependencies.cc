#include "state/queries/external_dependencies.h"

#include "model/runs/external_dependency.h"
#include "model/runs/run.h"
#include "model/runs/steps.h"
#include "state/queries/attempts.h"
#include "state/queries/items.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace nl::state {
namespace {

using model::AllocClientStatus;

bool makes_children(const model::Job& job) {
    return job.periodic || (job.parameterized_job && !job.dispatched);
}

DependencyJobState as_job(model::RunState state) {
    switch (state) {
        case model::RunState::Running:
            return DependencyJobState::Running;
        case model::RunState::Succeeded:
            return DependencyJobState::Succeeded;
        case model::RunState::Failed:
            return DependencyJobState::Failed;
        case model::RunState::Stopped:
            return DependencyJobState::Stopped;
    }
    return DependencyJobState::Running;
}

/// Returns true if the job summary has a group with failures and no successes.
bool has_only_failed(const Snapshot& snapshot, const model::Job& job) {
    const model::JobSummary* known = snapshot.job_summary(job.namespace_, job.id);
    return known != nullptr && std::ranges::any_of(known->summary, [](const auto& group) {
               return group.second.complete == 0 && group.second.failed + group.second.lost > 0;
           });
}

struct PlainWork {
    DependencyJobState is{};
    /// The last modify index of its allocations, or 0 if they were collected. The job's own index
    /// is unsuitable, because tagging changes it.
    Index changed{};
};

/// Derives the state of a batch job that is not a workflow from its allocations.
PlainWork plain_work(const Snapshot& snapshot, const model::Job& job) {
    if (job.status != "dead") {
        return {
            job.status == "running" ? DependencyJobState::Running : DependencyJobState::Waiting
        };
    }
    PlainWork out{DependencyJobState::Succeeded};
    for (const AllocView& alloc : deciding_attempts(snapshot, job)) {
        out.changed = std::max(out.changed, alloc.modify_index());
        if (alloc.client_status() != AllocClientStatus::Complete || has_failed_its_work(alloc)) {
            out.is = DependencyJobState::Failed;
        } else if (alloc.server_terminal() && out.is != DependencyJobState::Failed) {
            out.is = DependencyJobState::Stopped;
        }
    }
    if (out.changed == Index{}) {
        // The summary counts what timed out or was killed as complete. A gang's members that are
        // stopped say nothing about it.
        const bool has_failed = has_only_failed(snapshot, job) ||
                                (!job.gang && worst_recorded_outcome(snapshot.tables(), job) !=
                                                  model::ItemOutcome::Succeeded);
        out.is = job.stop     ? DependencyJobState::Stopped
                 : has_failed ? DependencyJobState::Failed
                              : DependencyJobState::Succeeded;
    }
    return out;
}

DependencyJobState served_is(const Snapshot& snapshot, const model::Job& job) {
    if (job.stop) {
        return DependencyJobState::Stopped;
    }
    Map<std::int64_t> healthy;
    bool any = false;
    for (const AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        const bool runs =
            !alloc.server_terminal() && alloc.client_status() == AllocClientStatus::Running;
        any = any || runs;
        if (runs && alloc.healthy().value_or(alloc.deployment_id().is_nil())) {
            ++healthy[alloc.task_group()];
        }
    }
    const bool all = std::ranges::all_of(job.task_groups, [&](const model::TaskGroup& group) {
        return model::runs_to_completion(job, group) || healthy[group.name] >= group.count;
    });
    return all && any ? DependencyJobState::Healthy
           : any      ? DependencyJobState::Running
                      : DependencyJobState::Waiting;
}

DependencyJobState one_is(const Snapshot& snapshot, const model::Job& job) {
    if (job.type != "batch" && job.type != "sysbatch") {
        return served_is(snapshot, job);
    }
    if (model::is_workflow(job)) {
        const model::Run* run = snapshot.latest_run(job);
        return run == nullptr ? DependencyJobState::Waiting : as_job(run->state);
    }
    return plain_work(snapshot, job).is;
}

bool holds(DependencyJobState is, std::string_view until) {
    const bool succeeded = is == DependencyJobState::Succeeded || is == DependencyJobState::Healthy;
    if (until == "failed") {
        return is == DependencyJobState::Failed;
    }
    if (until == "completed") {
        return is == DependencyJobState::Succeeded || is == DependencyJobState::Failed ||
               is == DependencyJobState::Stopped;
    }
    if (until == "started") {
        return is != DependencyJobState::Unknown && is != DependencyJobState::Waiting;
    }
    return succeeded;
}

std::string_view words_of(DependencyJobState is) {
    switch (is) {
        case DependencyJobState::Unknown:
            return "it does not exist";
        case DependencyJobState::Waiting:
            return "it has not started";
        case DependencyJobState::Running:
            return "it is running";
        case DependencyJobState::Healthy:
            return "it is healthy";
        case DependencyJobState::Succeeded:
            return "it succeeded";
        case DependencyJobState::Failed:
            return "it failed";
        case DependencyJobState::Stopped:
            return "it was stopped";
    }
    return "";
}

void add_ends(
    const Snapshot& snapshot,
    const model::Job& job,
    std::string_view until,
    Index since,
    std::vector<Index>& out
) {
    if (model::is_workflow(job)) {
        for (const model::Run& run : snapshot.runs_of_job(job.namespace_, job.id)) {
            if (run.modify_index > since && run.job_create_index == job.create_index &&
                run.state != model::RunState::Running && holds(as_job(run.state), until)) {
                out.push_back(run.modify_index);
            }
        }
        return;
    }
    // Stopping a finished job must not count as another completion.
    const PlainWork work = plain_work(snapshot, job);
    if (job.status == "dead" && !job.stop && work.changed > since && holds(work.is, until)) {
        out.push_back(work.changed);
    }
}

}  // namespace

DependencyJobState dependency_job_state(const Snapshot& snapshot, Text ns, Text id) {
    const auto job = snapshot.job(ns, id);
    if (job == nullptr) {
        return DependencyJobState::Unknown;
    }
    if (!makes_children(*job)) {
        return one_is(snapshot, *job);
    }
    std::shared_ptr<const model::Job> newest;
    for (const JobRow& child : snapshot.jobs_of_parent(ns, id)) {
        if (newest == nullptr || child.job->create_index > newest->create_index) {
            newest = child.job;
        }
    }
    return newest == nullptr ? DependencyJobState::Waiting : one_is(snapshot, *newest);
}

std::string unmet_dependency_reason(
    const Snapshot& snapshot, Text ns, const model::Dependency& dependency
) {
    const auto work = model::parse_external_dependency(dependency.name);
    if (!work) {
        return "";
    }
    const std::string_view where = work->namespace_.empty() ? ns : work->namespace_;
    if (work->is_service) {
        const auto instances = snapshot.services_named(where, work->name);
        const bool any =
            std::ranges::any_of(instances, [](const auto& one) { return !one.unhealthy; });
        return any ? "" : fmt::format("waits for service {}: no healthy instance", work->name);
    }
    const DependencyJobState is = dependency_job_state(snapshot, where, work->name);
    return holds(is, dependency.until)
               ? ""
               : fmt::format("waits for job {}: {}", work->name, words_of(is));
}

std::vector<Index> completions_after(
    const Snapshot& snapshot, Text ns, const model::Dependency& dependency, Index since
) {
    std::vector<Index> out;
    const auto work = model::parse_external_dependency(dependency.name);
    if (!work || work->is_service) {
        return out;
    }
    const std::string_view where = work->namespace_.empty() ? ns : work->namespace_;
    const auto job = snapshot.job(where, work->name);
    if (job != nullptr && !makes_children(*job)) {
        add_ends(snapshot, *job, dependency.until, since, out);
    }
    for (const JobRow& child : snapshot.jobs_of_parent(where, work->name)) {
        add_ends(snapshot, *child.job, dependency.until, since, out);
    }
    std::ranges::sort(out);
    return out;
}

bool closes_launch_cycle(
    const Snapshot& snapshot, const model::Job& job, const model::Dependency& dependency
) {
    // The names point into the arguments and into the snapshot's jobs.
    using Name = std::pair<std::string_view, std::string_view>;
    std::set<Name> seen;
    std::vector<Name> open;
    const auto follow = [&](std::string_view ns, const model::Dependency& edge) {
        if (const auto work = model::parse_external_dependency(edge.name);
            work && !work->is_service) {
            const Name name{work->namespace_.empty() ? ns : work->namespace_, work->name};
            if (seen.insert(name).second) {
                open.push_back(name);
            }
        }
    };
    follow(job.namespace_, dependency);
    while (!open.empty()) {
        const Name name = open.back();
        open.pop_back();
        if (name.first == job.namespace_ && name.second == job.id) {
            return true;
        }
        const auto other = snapshot.job(name.first, name.second);
        if (other != nullptr && other->periodic && other->periodic->enabled && !other->stop) {
            for (const model::Dependency& edge : other->periodic->after) {
                follow(other->namespace_, edge);
            }
        }
    }
    return false;
}

}  // namespace nl::state
