#include "agent/metrics/cluster_metrics.h"

#include "api/verdicts/conditions.h"
#include "state/queries/quotas.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace nl::agent {
namespace {

/// Beyond this many series, waiting batch jobs without a parent count only in the totals.
constexpr std::size_t kBlockedSeriesMax = 200;

struct Waiting {
    std::int64_t cpu{};
    std::int64_t memory_mb{};

    void add(const Waiting& other) {
        cpu += other.cpu;
        memory_mb += other.memory_mb;
    }
};

/// Source: Nomad's documentation of nomad.nomad.blocked_evals.cpu and .job.cpu.
void add_blocked(api::Metrics& metrics, const state::Snapshot& state, const std::string& host) {
    std::map<std::pair<std::string, std::string>, Waiting> by_job;
    std::map<std::array<std::string, 3>, Waiting> by_place;
    std::int64_t escaped = 0;
    std::int64_t over_quota = 0;
    for (const model::Evaluation& eval : state.evals()) {
        if (eval.status != model::EvalStatus::Blocked) {
            continue;
        }
        escaped += eval.escaped_computed_class ? 1 : 0;
        over_quota += eval.quota_limit_reached.empty() ? 0 : 1;
        Waiting waits;
        std::set<std::string> datacenters;
        std::set<std::string> classes;
        std::set<std::string> pools;
        for (const auto& [group, metric] : eval.failed_tg_allocs) {
            for (const auto& [task, asked] : metric.resources_exhausted) {
                waits.add({asked.cpu, asked.memory_mb});
            }
            for (const auto& [datacenter, count] : metric.nodes_available) {
                datacenters.insert(datacenter);
            }
            for (const auto& [name, count] : metric.class_exhausted) {
                classes.insert(name);
            }
            pools.insert(metric.node_pool);
        }
        if (classes.empty()) {
            classes.insert("");
        }
        // A backlog is reported by parent.
        const std::string& id = eval.job_id;
        std::pair job{
            eval.namespace_, id.substr(0, std::min(id.find("/dispatch-"), id.find("/periodic-")))
        };
        if (eval.type != "batch" || job.second != id || by_job.size() < kBlockedSeriesMax) {
            by_job[std::move(job)].add(waits);
        }
        for (const std::string& datacenter : datacenters) {
            for (const std::string& name : classes) {
                for (const std::string& pool : pools) {
                    by_place[{datacenter, name, pool}].add(waits);
                }
            }
        }
    }
    const auto both = [&](const std::string& name, const StringMap& labels, const Waiting& waits) {
        for (const auto& [part, value] :
             {std::pair("cpu", waits.cpu), std::pair("memory", waits.memory_mb)}) {
            metrics.gauges.push_back(
                {.name = "nomad.nomad.blocked_evals." + name + part,
                 .labels = labels,
                 .value = static_cast<double>(value)}
            );
        }
    };
    for (const auto& [name, count] :
         {std::pair("escaped", escaped), std::pair("quota_limit", over_quota)}) {
        metrics.gauges.push_back(
            {.name = std::string("nomad.nomad.blocked_evals.total_") + name,
             .labels = {{"host", host}},
             .value = static_cast<double>(count)}
        );
    }
    for (const auto& [job, waits] : by_job) {
        both("job.", {{"host", host}, {"namespace", job.first}, {"job", job.second}}, waits);
    }
    for (const auto& [place, waits] : by_place) {
        both(
            "",
            {{"host", host},
             {"datacenter", place[0]},
             {"node_class", place[1]},
             {"node_pool", place[2]}},
            waits
        );
    }
}

/// Returns the quota's limits for the region, or null.
const model::QuotaResources* limits_of(const model::QuotaSpec& quota, const std::string& region) {
    const auto here = std::ranges::find_if(quota.limits, [&](const model::QuotaLimit& limit) {
        return limit.region_limit && (limit.region.empty() || limit.region == region);
    });
    return here == quota.limits.end() ? nullptr : &*here->region_limit;
}

void add_quotas(
    api::Metrics& metrics,
    const state::Snapshot& state,
    const std::string& region,
    const std::string& host
) {
    for (const model::QuotaSpec& quota : state::quotas(state)) {
        const state::HeldResources held = state::held_under_quota(state, quota.name);
        const auto gauge = [&](const std::string& name, std::int64_t value) {
            metrics.gauges.push_back(
                {.name = "nomad.nomad.quota." + name,
                 .labels = {{"host", host}, {"quota_name", quota.name}, {"region", region}},
                 .value = static_cast<double>(value)}
            );
        };
        static const model::QuotaResources kNoLimits;
        const model::QuotaResources* found = limits_of(quota, region);
        const model::QuotaResources& limits = found == nullptr ? kNoLimits : *found;
        const auto resource = [&](const std::string& name,
                                  std::int64_t used,
                                  const std::optional<std::int64_t>& limit) {
            gauge("utilization." + name, used);
            // 0 means unlimited, and a negative value means none allowed.
            if (limit.value_or(0) != 0) {
                gauge("limit." + name, std::max<std::int64_t>(0, *limit));
            }
        };
        resource("cpu", held.sum.cpu, limits.cpu);
        resource("cores", held.cores_rounded_up(), limits.cores);
        resource("memory_mb", held.sum.memory_mb, limits.memory_mb);
        resource("memory_max_mb", held.sum.memory_max_mb, limits.memory_max_mb);
    }
}

/// Adds job and node counts by health status, and a series for each condition.
void add_verdicts(api::Metrics& metrics, const api::Context& context, const std::string& host) {
    constexpr std::size_t kProblemSeriesMax = 1000;
    std::map<std::pair<std::string, std::string>, std::int64_t> counts;
    std::size_t problems = 0;
    const auto count = [&](const model::Subject& one) { ++counts[{one.kind, one.verdict.word}]; };
    for (const server::Condition& condition : api::open_conditions(context, {.on_status = count})) {
        const model::Subject& one = condition.subject;
        if (server::is_listed(condition) && problems++ < kProblemSeriesMax) {
            metrics.gauges.push_back(
                {.name = "nomad.nomad.verdict.problem",
                 .labels =
                     {{"host", host},
                      {"kind", one.kind},
                      {"namespace", one.namespace_},
                      {"name", one.kind == "job" ? one.id : one.name},
                      {"verdict", one.verdict.word},
                      {"cause", one.verdict.cause}},
                 .value = 1}
            );
        }
    }
    for (const auto& [key, value] : counts) {
        metrics.gauges.push_back(
            {.name = "nomad.nomad.verdict.count",
             .labels = {{"host", host}, {"kind", key.first}, {"verdict", key.second}},
             .value = static_cast<double>(value)}
        );
    }
    metrics.gauges.push_back(
        {.name = "nomad.nomad.verdict.problems",
         .labels = {{"host", host}},
         .value = static_cast<double>(problems)}
    );
}

}  // namespace

void add_cluster_metrics(api::Metrics& metrics, ServerHost& server, const std::string& host) {
    server.regions().add_metrics(metrics, host);
    if (!server.consensus().leader().self) {
        return;
    }
    const api::Context context = server.backend().context();
    std::int64_t voters = 0;
    std::int64_t alive = 0;
    for (const api::Peer& peer : context.cluster.peers) {
        voters += peer.voter ? 1 : 0;
        alive += peer.voter && peer.is_healthy() ? 1 : 0;
    }
    const auto gauge = [&](const char* name, std::int64_t value) {
        metrics.gauges.push_back(
            {.name = name, .labels = {{"host", host}}, .value = static_cast<double>(value)}
        );
    };
    gauge("nomad.nomad.autopilot.healthy", alive == voters ? 1 : 0);
    gauge(
        "nomad.nomad.autopilot.failure_tolerance",
        std::max<std::int64_t>(0, alive - (voters / 2 + 1))
    );
    add_verdicts(metrics, context, host);
    add_quotas(metrics, context.state, context.agent->region, host);
    if (server.leading().status().blocked > 0) {
        add_blocked(metrics, context.state, host);
    }
}

}  // namespace nl::agent
