#include "server/verdicts/placement_problem.h"

#include "server/evals/queue_report.h"
#include "server/verdicts/failure_causes.h"
#include "server/verdicts/moving_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace nl::server::verdicts {
namespace {

/// Maximum number of reasons listed in one line.
constexpr std::size_t kObstaclesMax = 3;

std::string some_nodes(std::int64_t count) {
    return fmt::format("{} node{}", count, count == 1 ? "" : "s");
}

std::string obstacles(const model::AllocMetric& metric) {
    std::vector<std::string> out;
    for (const std::string& limit : metric.quota_exhausted) {
        out.push_back("quota limit reached: " + limit);
    }
    for (const auto& [what, nodes] : metric.dimension_exhausted) {
        const bool is_amount = !what.contains(':') && !what.contains(" exceeded");
        out.push_back(
            fmt::format("{}{} on {}", is_amount ? "not enough " : "", what, some_nodes(nodes))
        );
    }
    for (const auto& [what, nodes] : metric.constraint_filtered) {
        // Job constraints are recorded verbatim, and built-in filters as descriptions.
        const bool is_written = what.contains("${") || what.starts_with("distinct_");
        out.push_back(
            is_written ? fmt::format("the constraint {} rules out {}", what, some_nodes(nodes))
                       : fmt::format("{} ({})", what, some_nodes(nodes))
        );
    }
    if (out.empty()) {
        return metric.nodes_evaluated > 0 ? "no node fits"
                                          : "no node is ready in its pool and datacenters";
    }
    out.resize(std::min(out.size(), kObstaclesMax));
    return fmt::format("{}", fmt::join(out, ", "));
}

}  // namespace

PlacementProblem placement_problem(
    const state::Snapshot& state, const model::Job& job, bool has_none
) {
    const model::JobSummary* summary = state.job_summary(job.namespace_, job.id);
    if (summary == nullptr) {
        return {};
    }
    std::int64_t queued = 0;
    for (const auto& [group, counts] : summary->summary) {
        queued += counts.queued;
    }
    if (queued == 0 && !has_none) {
        return {};
    }
    const model::Evaluation* newest = nullptr;
    bool is_open = false;
    for (const model::Evaluation& eval : state.evals_of_job(job.namespace_, job.id)) {
        is_open = is_open || eval.status == model::EvalStatus::Pending;
        // Ignore failures of earlier job versions, which may no longer apply.
        if (!eval.failed_tg_allocs.empty() && eval.modify_index >= job.job_modify_index &&
            (newest == nullptr || eval.modify_index > newest->modify_index)) {
            newest = &eval;
        }
    }
    if (newest == nullptr) {
        if (!has_none || is_open) {
            return {};
        }
        return {
            "no ready node in the job's pool and datacenters meets its constraints",
            FailureCause::Constraint
        };
    }
    const auto& [group, metric] = *newest->failed_tg_allocs.begin();
    if (is_in_moving_queue(state, job, *newest)) {
        const model::JobSummary* parent = state.job_summary(job.namespace_, job.parent_id);
        const bool is_paused = parent != nullptr && parent->paused;
        // The stored reason may be from before the parent was paused or resumed.
        const std::string what = is_paused ? std::string(kWaitsForResume)
                                 : metric.nodes_exhausted > 0 || !metric.quota_exhausted.empty()
                                     ? describe_wait(metric)
                                     : "its turn";
        return {.message = "queued, waiting for " + what, .is_queued = true};
    }
    std::string message = fmt::format(
        "cannot place {}{}: {}",
        queued > 1 ? fmt::format("{} allocations", queued) : "an allocation",
        job.task_groups.size() > 1 ? fmt::format(" (group \"{}\")", group) : "",
        obstacles(metric)
    );
    return {std::move(message), cause_of_placement(metric)};
}

}  // namespace nl::server::verdicts
