#include "server/runs/predecessors.h"

#include "model/runs/steps.h"
#include "model/runs/submitted.h"
#include "server/runs/job_items.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace nl::server {
namespace {

PredecessorState state_of_run(const model::Run& run) {
    return run.state == model::RunState::Running     ? PredecessorState::Unfinished
           : run.state == model::RunState::Succeeded ? PredecessorState::Succeeded
           : run.state == model::RunState::Failed    ? PredecessorState::Failed
                                                     : PredecessorState::Stopped;
}

PredecessorState state_of_items(const JobItems& items) {
    return items.status == "complete"  ? PredecessorState::Succeeded
           : items.status == "stopped" ? PredecessorState::Stopped
                                       : PredecessorState::Failed;
}

PredecessorState state_of_removed_job(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view id, Index before
) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(ns, id)) {
        if (!alloc.client_terminal() && alloc.job().create_index < before) {
            return PredecessorState::Unfinished;
        }
    }
    std::optional<state::VersionOfJob> newest;
    const auto consider = [&](const state::VersionOfJob& version) {
        if (version.job_create_index < before && (!newest || *newest < version)) {
            newest = version;
        }
    };
    for (const model::Run& run : snapshot.runs_of_job(ns, id)) {
        consider({run.job_create_index, run.job_version});
    }
    for (const model::ItemRecord& record : state::item_records(snapshot.tables(), ns, id)) {
        consider(state::version_of_job(*record.group));
    }
    if (!newest) {
        return PredecessorState::Unknown;
    }
    const model::Run* run = state::run_of_items(snapshot.tables(), ns, id, *newest);
    return run != nullptr
               ? state_of_run(*run)
               : state_of_items(recorded_items(snapshot, ns, id, *newest, ListedItems::None));
}

bool is_condition_met(PredecessorState is, std::string_view until) {
    if (until == "completed") {
        return is != PredecessorState::Unfinished;
    }
    return until == "failed" ? is == PredecessorState::Failed || is == PredecessorState::Stopped
                             : is == PredecessorState::Succeeded;
}

/// Returns true if a run of the job has begun since it last got other dependencies.
bool has_met_conditions(const state::Snapshot& snapshot, const model::Job& job) {
    std::uint64_t first = job.version;
    for (; first > 0; --first) {
        const auto earlier = snapshot.job_version(job.namespace_, job.id, first - 1);
        if (earlier != nullptr && earlier->after != job.after) {
            break;
        }
    }
    return std::ranges::any_of(
        snapshot.runs_of_job(job.namespace_, job.id),
        [&](const model::Run& run) {
            return run.job_create_index == job.create_index && run.job_version >= first &&
                   has_ever_begun(snapshot, run);
        }
    );
}

/// Returns the index at which the run was created or last reopened.
Index request_index(const state::Snapshot& snapshot, const model::Run& run) {
    Index out = run.create_index;
    for (const model::RunStep& step : snapshot.run_steps(run.id)) {
        out = std::max(out, step.since);
    }
    return out;
}

bool was_active_after(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view id, Index index
) {
    const auto other = snapshot.job(job.namespace_, id);
    return other != nullptr && other->create_index < job.create_index &&
           (other->status != "dead" || other->modify_index > index);
}

}  // namespace

bool has_ever_begun(const state::Snapshot& snapshot, const model::Run& run) {
    return std::ranges::any_of(snapshot.run_steps(run.id), [](const model::RunStep& step) {
        return !step.began.is_zero() || !step.attempts.empty();
    });
}

std::string_view predecessor_id(const model::Dependency& dependency) {
    const std::string_view name = dependency.name;
    return name.starts_with(model::kSubmissionDependency)
               ? name.substr(model::kSubmissionDependency.size())
               : "";
}

PredecessorState predecessor_state(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view id, Index before
) {
    const auto current = snapshot.job(ns, id);
    if (current == nullptr || current->create_index >= before) {
        return state_of_removed_job(snapshot, ns, id, before);
    }
    if (current->status != "dead") {
        return PredecessorState::Unfinished;
    }
    const auto job = launched_version(snapshot, current);
    const model::Run* run = model::is_workflow(*job) ? snapshot.run_of_version(*job) : nullptr;
    return run != nullptr ? state_of_run(*run)
                          : state_of_items(job_items(snapshot, *job, true, ListedItems::None));
}

PredecessorWait check_predecessors(
    const state::Snapshot& snapshot, const model::Job& job, const model::Run& run
) {
    PredecessorWait wait;
    const bool has_begun = !job.after.empty() && has_met_conditions(snapshot, job);
    for (const model::Dependency& dependency : job.after) {
        const std::string_view id = predecessor_id(dependency);
        if (id.empty() ||
            (has_begun && !was_active_after(snapshot, job, id, request_index(snapshot, run)))) {
            continue;
        }
        const PredecessorState is =
            predecessor_state(snapshot, job.namespace_, id, job.create_index);
        if (is_condition_met(is, dependency.until)) {
            continue;
        }
        const char* const goal = dependency.until == "completed" ? "end"
                                 : dependency.until == "failed"  ? "fail"
                                                                 : "succeed";
        if (is != PredecessorState::Unfinished) {
            const char* const result = is == PredecessorState::Succeeded ? "succeeded"
                                       : is == PredecessorState::Failed  ? "failed"
                                       : is == PredecessorState::Stopped ? "was stopped"
                                                                         : "no longer exists";
            return {fmt::format("it did not start, because job {} {}", id, result), true};
        }
        if (wait.reason.empty()) {
            wait.reason = fmt::format("waits for job {} to {}", id, goal);
        }
    }
    return wait;
}

}  // namespace nl::server
