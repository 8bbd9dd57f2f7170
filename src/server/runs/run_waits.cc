#include "server/runs/run_waits.h"

#include "server/evals/parent_gates.h"
#include "server/runs/predecessors.h"
#include "state/queries/external_dependencies.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

/// Maximum number of an earlier run's steps that a message lists.
constexpr std::size_t kStepsNamed = 3;

}  // namespace

std::string external_wait_reason(
    const state::Snapshot& state, const model::Run& run, const std::vector<model::Dependency>& after
) {
    for (const model::Dependency& dependency : after) {
        if (auto why = state::unmet_dependency_reason(state, run.namespace_, dependency);
            !why.empty()) {
            return why;
        }
    }
    return "";
}

std::string job_wait_reason(
    const state::Snapshot& state, const model::Run& run, const model::Job& job
) {
    const std::string why = external_wait_reason(state, run, job.after);
    return why.empty() ? check_predecessors(state, job, run).reason : why;
}

std::string queue_wait_reason(const state::Snapshot& state, const model::Run& run) {
    for (const model::Run& other : state.runs_of_job(run.namespace_, run.job_id)) {
        if (other.state != model::RunState::Running || other.job_version >= run.job_version ||
            other.job_create_index != run.job_create_index) {
            continue;
        }
        std::vector<std::string_view> steps;
        for (const model::RunStep& step : state.run_steps(other.id)) {
            if (model::is_running(step.state)) {
                steps.push_back(step.name);
            }
        }
        const std::size_t shown = std::min(steps.size(), kStepsNamed);
        return fmt::format(
            "waits for version {} to end{}{}{}",
            other.job_version,
            shown == 0 ? "" : ", which still runs ",
            fmt::join(steps.begin(), steps.begin() + static_cast<std::ptrdiff_t>(shown), ", "),
            steps.size() > shown ? fmt::format(" and {} others", steps.size() - shown) : ""
        );
    }
    const auto job = state.job(run.namespace_, run.job_id);
    return job != nullptr && waits_for_turn(state, *job) ? std::string(kWaitsForTurn) : "";
}

std::string why_run_waits(
    const state::Snapshot& state, const model::Run& run, const model::Job& job
) {
    bool has_begun = false;
    std::string of_step;
    for (const model::RunStep& step : state.run_steps(run.id)) {
        if (model::is_running(step.state)) {
            return "";
        }
        has_begun = has_begun || step.state != model::StepState::Waiting;
        if (of_step.empty() && step.state == model::StepState::Waiting &&
            step.number < job.task_groups.size()) {
            of_step = external_wait_reason(state, run, job.task_groups[step.number].after);
        }
    }
    std::string why = has_begun ? "" : job_wait_reason(state, run, job);
    why = why.empty() ? queue_wait_reason(state, run) : why;
    return why.empty() ? of_step : why;
}

}  // namespace nl::server
