#include "api/jobs/job_metrics.h"

#include "api/handling/access.h"
#include "model/job/job.h"
#include "model/job/job_records.h"
#include "model/runs/submitter.h"

#include <array>
#include <map>
#include <string>
#include <utility>

namespace nl::api {
namespace {

/// The most waiting batch jobs without a parent that have series of their own.
constexpr std::size_t kWaitingJobsMeasuredMax = 200;

/// A child is told apart by its parent and what follows it, so that a graph can add children up.
void add_parent_labels(StringMap& labels, const std::string& job_id) {
    for (const auto& [mark, label] :
         {std::pair("/dispatch-", "dispatch_id"), std::pair("/periodic-", "periodic_id")}) {
        const std::size_t at = job_id.find(mark);
        if (at != std::string::npos) {
            labels["parent_id"] = job_id.substr(0, at);
            labels[label] = job_id.substr(at + std::string_view(mark).size());
        }
    }
}

}  // namespace

void add_visible(ShownMetrics& to, const Metrics& measured, const Context& context) {
    // Metrics of one task come one after another and share their labels.
    const void* last = nullptr;
    bool is_visible = true;
    to.add(measured, [&](const Labels& labels) {
        if (context.state && std::exchange(last, labels.identity()) != labels.identity()) {
            // The route is open to all: names are for who may list the jobs.
            const StringMap& all = labels.map();
            const auto ns = all.find("namespace");
            // Any label of a member's namespace may name that member's work.
            const bool names_job =
                ns != all.end() && (all.contains("job") || model::is_member_namespace(ns->second));
            is_visible =
                !names_job || may_see(context, {policy::ObjectKind::ListedJob, ns->second});
        }
        return is_visible;
    });
}

Metrics job_metrics(const Context& context, const std::function<void(Metrics&)>& rules) {
    if (!context.state || !context.cluster.is_leader()) {
        return {};
    }
    Metrics metrics;
    const auto gauge = [&](std::string name, std::int64_t value, const Labels& labels) {
        metrics.gauges.push_back(
            {.name = "nomad.nomad." + std::move(name),
             .labels = labels,
             .value = static_cast<double>(value)}
        );
    };
    std::map<std::string, std::int64_t> statuses{{"pending", 0}, {"running", 0}, {"dead", 0}};
    std::size_t told = 0;
    std::size_t told_waiting = 0;
    // Waiting children are counted as their parent's queued allocations, by namespace, parent and
    // group. A backlog would otherwise have seven series for each job.
    std::map<std::array<std::string_view, 3>, std::int64_t> queued_of_parent;
    const auto waits_as_child = [&](const model::Job& job) {
        return job.status == "pending" && job.type == "batch" && !job.parent_id.empty() &&
               context.state.job(job.namespace_, job.parent_id) != nullptr;
    };
    for (const state::JobRow& row : context.state.jobs()) {
        const model::Job& job = *row.job;
        const auto* summary =
            waits_as_child(job) ? context.state.job_summary(job.namespace_, job.id) : nullptr;
        if (summary == nullptr) {
            continue;
        }
        for (const model::TaskGroup& group : job.task_groups) {
            const auto counts = summary->summary.find(group.name);
            // A child at its parent's gate has not been evaluated.
            queued_of_parent[{job.namespace_, job.parent_id, group.name}] +=
                counts != summary->summary.end() && counts->second.queued > 0
                    ? counts->second.queued
                    : group.count;
        }
    }
    for (const state::JobRow& row : context.state.jobs()) {
        const model::Job& job = *row.job;
        ++statuses[job.status];
        const bool waits = job.status == "pending" && job.type == "batch";
        if (!may_see(context, {policy::ObjectKind::ListedJob, job.namespace_}) ||
            waits_as_child(job) || (waits && ++told_waiting > kWaitingJobsMeasuredMax)) {
            continue;
        }
        const auto* summary = context.state.job_summary(job.namespace_, job.id);
        if (summary == nullptr || ++told > kJobsMeasuredMax) {
            continue;
        }
        for (const auto& [group, counts] : summary->summary) {
            StringMap own{
                {"job", job.id},
                {"task_group", group},
                {"namespace", job.namespace_},
                {"host", context.agent->name}
            };
            add_parent_labels(own, job.id);
            const Labels labels(std::move(own));
            gauge("job_summary.queued", counts.queued + queued_of_parent[{job.namespace_, job.id, group}], labels);
            gauge("job_summary.complete", counts.complete, labels);
            gauge("job_summary.failed", counts.failed, labels);
            gauge("job_summary.running", counts.running, labels);
            gauge("job_summary.starting", counts.starting, labels);
            gauge("job_summary.lost", counts.lost, labels);
            gauge("job_summary.unknown", counts.unknown, labels);
        }
    }
    const Labels host{{"host", context.agent->name}};
    for (const auto& [status, count] : statuses) {
        gauge("job_status." + status, count, host);
    }
    if (rules) {
        rules(metrics);
    }
    return metrics;
}

}  // namespace nl::api
