#include "api/runs/run_info.h"

#include "jobspec/step_graph.h"
#include "server/runs/run_waits.h"
#include "state/queries/job_allocs.h"
#include "state/queries/run_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <tuple>
#include <vector>

namespace nl::api {
namespace {

using model::StepState;

/// Maximum number of dependencies listed for a waiting step.
constexpr std::size_t kNamesShown = 3;

std::string waits_for(
    const jobspec::StepGraph& graph, std::uint32_t step, const std::vector<StepState>& states
) {
    std::vector<std::string_view> open;
    for (const jobspec::StepGraph::Edge& edge : graph[step].after) {
        if (!model::is_over(states[edge.step])) {
            open.push_back(graph[edge.step].name);
        }
    }
    if (open.empty() && graph[step].after_all) {
        return "after all others";
    }
    if (open.empty()) {
        return "";
    }
    const std::size_t shown = std::min(open.size(), kNamesShown);
    std::string out = fmt::format(
        "after {}", fmt::join(open.begin(), open.begin() + static_cast<std::ptrdiff_t>(shown), ", ")
    );
    if (open.size() > shown) {
        out += fmt::format(" and {} others", open.size() - shown);
    }
    return out;
}

/// The allocation fields that the response needs.
struct Listed {
    std::uint32_t step;
    std::uint32_t name_index;
    Index created;
    Uuid id;
};

/// A step's allocation counts, and its allocations from oldest to newest.
struct StepAllocs {
    std::int64_t running = 0;
    std::int64_t done = 0;
    std::int64_t failed = 0;
    std::span<const Listed> listed;
};

/// A run's allocations, grouped by step. There can be ten thousand, in any distribution.
class RunAllocs {
public:
    RunAllocs(const Context& context, const model::Run& run) {
        state::visit_allocs_of_job(
            context.state,
            run.namespace_,
            run.job_id,
            [&](const state::AllocView& alloc) {
                const model::Job& job = alloc.job();
                if (job.version == run.job_version && job.create_index == run.job_create_index) {
                    add(alloc);
                }
            }
        );
        std::ranges::sort(listed_, {}, [](const Listed& one) {
            return std::tuple(one.step, one.created, one.name_index);
        });
        std::size_t end = 0;
        for (std::size_t begin = 0; begin < listed_.size(); begin = end) {
            const std::uint32_t step = listed_[begin].step;
            while (end < listed_.size() && listed_[end].step == step) {
                ++end;
            }
            steps_[step].listed = std::span(listed_).subspan(begin, end - begin);
        }
    }

    /// Returns a step's allocations. The result is valid for the lifetime of this object.
    StepAllocs of(std::uint32_t step) const {
        return step < steps_.size() ? steps_[step] : StepAllocs{};
    }

private:
    void add(const state::AllocView& alloc) {
        const auto step =
            static_cast<std::uint32_t>(&alloc.group() - alloc.job().task_groups.data());
        if (step >= steps_.size()) {
            steps_.resize(step + 1);
        }
        StepAllocs& counts = steps_[step];
        const model::AllocClientStatus client = alloc.client_status();
        counts.running += client == model::AllocClientStatus::Running ? 1 : 0;
        counts.done +=
            alloc.passed_items() + (client == model::AllocClientStatus::Complete ? 1 : 0);
        counts.failed +=
            client == model::AllocClientStatus::Failed && alloc.details().next_allocation.is_nil()
                ? 1
                : 0;
        listed_.push_back({step, alloc.name_index(), alloc.create_index(), alloc.id()});
    }

    std::vector<Listed> listed_;
    std::vector<StepAllocs> steps_;
};

model::StepInfo info_of(
    const Context& context, const model::RunStep& step, const StepAllocs& allocs
) {
    model::StepInfo out;
    out.name = step.name;
    out.state = model::to_string(step.state);
    out.why = step.why;
    out.count = step.count;
    out.done = step.done;
    out.failed = step.failed;
    out.values = state::values_of_step(context.state, step);
    for (const model::StepAttempt& earlier : step.attempts) {
        out.attempts.push_back(
            {.state = std::string(model::to_string(earlier.state)),
             .why = earlier.why,
             .began = earlier.began.unix_ns,
             .ended = earlier.ended.unix_ns,
             .exit_code = earlier.exit_code}
        );
    }
    if (!step.began.is_zero()) {
        out.attempts.push_back(
            {.state = out.state,
             .why = step.why,
             .began = step.began.unix_ns,
             .ended = step.ended.unix_ns,
             .exit_code = step.exit_code}
        );
    }
    out.running = allocs.running;
    std::size_t attempt = 0;
    for (const Listed& alloc : allocs.listed) {
        // An allocation belongs to the last attempt that started before its creation.
        while (attempt + 1 < out.attempts.size() &&
               alloc.created >= (attempt + 1 < step.attempts.size()
                                     ? step.attempts[attempt + 1].since
                                     : step.since)) {
            ++attempt;
        }
        if (attempt < out.attempts.size()) {
            out.attempts[attempt].alloc_ids.push_back(alloc.id);
        }
    }
    if (!model::is_over(step.state)) {
        // The row's counts are updated only when the step changes, so use the live counts.
        out.done = std::min(allocs.done, step.count);
        out.failed = allocs.failed;
    }
    return out;
}

}  // namespace

std::optional<std::int64_t> exit_code_of(model::RunState state) {
    switch (state) {
        case model::RunState::Running:
            return std::nullopt;
        case model::RunState::Succeeded:
            return model::kExitSucceeded;
        case model::RunState::Failed:
            return model::kExitFailed;
        case model::RunState::Stopped:
            return model::kExitStopped;
    }
    return std::nullopt;
}

model::RunInfo run_head(const model::Run& run) {
    model::RunInfo out;
    out.id = run.id;
    out.namespace_ = run.namespace_;
    out.job_id = run.job_id;
    out.job_version = run.job_version;
    out.state = model::to_string(run.state);
    out.why = run.why;
    out.exit_code = exit_code_of(run.state);
    out.paused = run.paused;
    out.cancelled = run.cancelled > 0;
    out.began = run.began.unix_ns;
    out.ended = run.ended.unix_ns;
    return out;
}

model::RunInfo run_info(const Context& context, const model::Run& run, const model::Job* job) {
    model::RunInfo out = run_head(run);
    std::vector<const model::RunStep*> steps;
    for (const model::RunStep& step : context.state.run_steps(run.id)) {
        steps.push_back(&step);
    }
    std::ranges::sort(steps, {}, &model::RunStep::number);
    const RunAllocs allocs(context, run);
    for (const model::RunStep* step : steps) {
        out.steps.push_back(info_of(context, *step, allocs.of(step->number)));
    }
    if (job == nullptr || job->task_groups.size() != steps.size()) {
        return out;
    }
    const jobspec::StepGraph graph(*job);
    std::vector<StepState> states;
    for (const model::RunStep* step : steps) {
        states.push_back(step->state);
    }
    const bool has_begun =
        std::ranges::any_of(states, [](StepState state) { return state != StepState::Waiting; });
    const std::string job_waits =
        has_begun ? "" : server::job_wait_reason(context.state, run, *job);
    const std::string turn = has_begun ? "" : server::queue_wait_reason(context.state, run);
    for (std::uint32_t i = 0; i < steps.size(); ++i) {
        out.steps[i].after = job->task_groups[i].after;
        if (states[i] != StepState::Waiting) {
            continue;
        }
        std::string& why = out.steps[i].why;
        why = waits_for(graph, i, states);
        why = why.empty() ? job_waits : why;
        why =
            why.empty() ? server::external_wait_reason(context.state, run, graph[i].outside) : why;
        why = why.empty() && run.paused ? "the run is paused" : why;
        why = why.empty() ? turn : why;
    }
    return out;
}

model::RunInfo planned_run(const model::Job& job) {
    model::RunInfo out;
    out.namespace_ = job.namespace_;
    out.job_id = job.id;
    out.job_version = job.version;
    out.state = model::to_string(StepState::Waiting);
    const jobspec::StepGraph graph(job);
    const std::vector<StepState> states(job.task_groups.size());
    for (std::uint32_t i = 0; i < job.task_groups.size(); ++i) {
        model::StepInfo step;
        step.name = job.task_groups[i].name;
        step.state = out.state;
        step.why = waits_for(graph, i, states);
        step.after = job.task_groups[i].after;
        step.count = job.task_groups[i].count;
        out.steps.push_back(std::move(step));
    }
    return out;
}

}  // namespace nl::api
