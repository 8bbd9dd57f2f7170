#include "server/verdicts/placement_problem.h"

#include "expr/cron.h"
#include "overlay/callers.h"
#include "server/evals/queue_report.h"
#include "server/evals/queue_shape.h"
#include "server/verdicts/evidence.h"
#include "server/verdicts/failure_causes.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace nl::server::verdicts {
namespace {

/// Maximum number of reasons listed in one line.
constexpr std::size_t kObstaclesMax = 3;
/// A run of a frequent schedule may wait this long before that is a problem.
constexpr Duration kScheduledWaitMin = minutes(1);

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

/// Returns when a scheduled run has waited for a whole interval of its schedule, or zero for any
/// other job. The time zone shifts the launches, but hardly their interval.
WallTime next_launch_after(const state::Snapshot& state, const model::Job& run) {
    const auto parent = state.job(run.namespace_, run.parent_id);
    if (parent == nullptr || !parent->periodic || run.backfill_parallel > 0) {
        return {};
    }
    std::vector<std::string> specs = parent->periodic->specs;
    specs.push_back(parent->periodic->spec);
    const WallTime submitted{run.submit_time};
    WallTime out;
    for (const std::string& spec : specs) {
        const auto cron = expr::Cron::parse(spec);
        const auto first = cron ? cron->next(submitted) : std::nullopt;
        if (const auto second = first ? cron->next(*first) : std::nullopt) {
            out = earlier(out, submitted + std::max(*second - *first, kScheduledWaitMin));
        }
    }
    return out;
}

/// Describes a batch job that will fit when other batch work ends.
PlacementProblem wait_in_queue(
    const state::Snapshot& state,
    const model::Job& job,
    const model::AllocMetric& reason,
    const QueueAnswer& answer,
    WallTime now
) {
    if (is_paused_in_queue(state, job)) {
        const model::JobSummary* own = state.job_summary(job.namespace_, job.id);
        const auto what = own != nullptr && own->paused ? kWaitsForOwnResume : kWaitsForResume;
        return {.message = fmt::format("queued, waiting for {}", what), .is_queued = true};
    }
    if (answer.standing == QueueStanding::Held) {
        return {
            .message = fmt::format(
                "there is room for it, which has been kept idle for another job for over {} "
                "minutes",
                kIdleReservationLimit.ns / minutes(1).ns
            ),
            .is_overdue = true
        };
    }
    // The stored reason may be from before a pause ended, or before the first node joined.
    const bool lacks_resources = reason.nodes_exhausted > 0 || !reason.quota_exhausted.empty();
    const std::string what = lacks_resources ? describe_wait(reason) : "its turn";
    const WallTime due = has_live_allocs(state, job) ? WallTime{} : next_launch_after(state, job);
    if (!due.is_zero() && due <= now) {
        return {
            .message = "still queued when its next launch was due, waiting for " + what,
            .is_overdue = true
        };
    }
    return {
        .message = "queued, waiting for " + what,
        .is_queued = true,
        .until = earlier(answer.until, due)
    };
}

}  // namespace

PlacementProblem placement_problem(
    const state::Snapshot& state,
    const model::Job& job,
    bool has_none,
    QueueAnswers& queue,
    WallTime now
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
    // Other groups tend to depend on the one with the data, and only its own node can help it.
    const auto& failed = newest->failed_tg_allocs;
    const auto without_volume = std::ranges::find_if(failed, [&](const auto& entry) {
        return job.type == "service" &&
               cause_of_placement(entry.second) == FailureCause::VolumeMissing;
    });
    const auto& [group, metric] =
        without_volume != failed.end() ? *without_volume : *failed.begin();
    if (job.type == "batch") {
        const QueueAnswer answer = queue.of(state, job, *newest, now);
        if (answer.standing != QueueStanding::Unfit) {
            return wait_in_queue(state, job, metric, answer, now);
        }
    }
    std::string message = fmt::format(
        "cannot place {}{}: {}",
        queued > 1 ? fmt::format("{} allocations", queued) : "an allocation",
        job.task_groups.size() > 1 ? fmt::format(" (group \"{}\")", group) : "",
        obstacles(metric)
    );
    return {
        .message = std::move(message),
        .cause = cause_of_placement(metric),
        .group = group,
        .lacks_private_network =
            metric.constraint_filtered.contains(std::string(overlay::kOutsideNetworkPhrase))
    };
}

}  // namespace nl::server::verdicts
