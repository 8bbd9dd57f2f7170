// Lists the waiting jobs with their positions, and samples the queue for the web interface.

#include "base/strings.h"
#include "model/allocation/device_share.h"
#include "model/runs/submitter.h"
#include "sched/assign/assign.h"
#include "server/evals/job_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <queue>

namespace nl::server {
namespace {

constexpr Duration kQueueSampleInterval = seconds(5);
/// An hour of a queue that changes all the time.
constexpr std::size_t kQueueSamplesMax = 720;

/// A node pool, a negated priority, and whether the work is batch work.
using PoolClass = std::tuple<std::string_view, std::int64_t, bool>;

std::int64_t requested_gpus(const model::TaskGroup& group) {
    std::int64_t count = 0;
    for (const model::Task& task : group.tasks) {
        if (!task.resources) {
            continue;
        }
        for (const model::RequestedDevice& device : task.resources->devices) {
            // A request names "type", "vendor/type" or "vendor/type/model".
            const auto parts = strings::split(model::device_share(device.name).name, "/");
            if (!parts.empty() && parts.at(parts.size() > 1 ? 1 : 0) == "gpu") {
                count += std::max<std::int64_t>(device.count, 1);
            }
        }
    }
    return count;
}

std::int64_t least_of_groups(
    const model::Job& job, std::int64_t (*amount)(const model::TaskGroup&)
) {
    std::int64_t least = job.task_groups.empty() ? 0 : INT64_MAX;
    for (const model::TaskGroup& group : job.task_groups) {
        least = std::min(least, amount(group));
    }
    return least;
}

QueuedJob queued_job(
    const state::Snapshot& snapshot, const model::Job& job, const NodeRoom& least
) {
    const model::ACLToken* token = snapshot.acl_token(job.nomad_token_id);
    return {
        .namespace_ = job.namespace_,
        .job_id = job.id,
        .parent_id = job.parent_id,
        .type = job.type,
        .node_pool = job.node_pool,
        .priority = job.priority,
        .submit_time = job.submit_time,
        .submitter_name = token != nullptr ? token->name : model::namespace_owner(job.namespace_),
        .cpu = least.cpu,
        .memory_mb = least.memory_mb,
        .millicores = least_of_groups(job, sched::millicores_asked),
        .gpus = least_of_groups(job, requested_gpus)
    };
}

void name_holder(QueuedJob& job, const std::optional<JobKey>& holder, const QueueQuery& query) {
    if (holder && query.readable.contains(holder->first)) {
        job.held_by_namespace = holder->first;
        job.held_by = holder->second;
    }
}

}  // namespace

std::string describe_wait(const model::AllocMetric& reason) {
    if (reason.constraint_filtered.contains(sched::kPausedConstraint)) {
        return std::string(kWaitsForResume);
    }
    if (!reason.quota_exhausted.empty()) {
        return "its namespace's quota";
    }
    if (reason.dimension_exhausted.contains(sched::kReservedDimension)) {
        return std::string(kWaitsForReserved);
    }
    for (const auto& [dimension, nodes] : reason.dimension_exhausted) {
        if (dimension.starts_with(sched::kKeptRoomDimension)) {
            return dimension;
        }
    }
    if (reason.constraint_filtered.contains(sched::kPlannedDrainConstraint) &&
        reason.dimension_exhausted.empty()) {
        return "the end of planned maintenance, before which its time limit would not end";
    }
    if (reason.dimension_exhausted.empty()) {
        return reason.constraint_filtered.contains(sched::kFaultyNodeConstraint)
                   ? "a node that has its directory and account"
                   : "a suitable node";
    }
    const std::string& most =
        std::ranges::max_element(reason.dimension_exhausted, {}, [](const auto& entry) {
            return entry.second;
        })->first;
    for (const auto& [prefix, phrase] :
         {std::pair("cpu", "CPU"),
          std::pair("cores", "CPU"),
          std::pair("devices", "devices"),
          std::pair("network", "a port"),
          std::pair("quota", "its namespace's quota"),
          std::pair("max allocation", "a node's limit on allocations"),
          std::pair("capacity", "its turn")}) {
        if (most.starts_with(prefix)) {
            return phrase;
        }
    }
    return most;
}

Map<QueueTenant> JobQueue::count_tenants() const {
    Map<QueueTenant> out;
    for (const auto& [name, tenant] : tenants_) {
        out[name].waiting_jobs = tenant.jobs;
        out[name].waiting = tenant.allocs;
    }
    for (const auto& [parent, gate] : gates_.gates()) {
        out[parent.first].waiting_jobs += std::ssize(gate.waiting);
        out[parent.first].waiting += gate.waiting_allocs;
    }
    for (const auto& [name, amounts] : usage_.by_namespace()) {
        out[name].running = amounts.allocs;
    }
    for (const auto& [name, samples] : samples_) {
        out.try_emplace(name);
    }
    return out;
}

void JobQueue::record_samples(Instant now, WallTime wall) {
    if (!needs_sample_ || now < sample_at_) {
        return;
    }
    needs_sample_ = false;
    sample_at_ = now + kQueueSampleInterval;
    for (const auto& [name, tenant] : count_tenants()) {
        if (snapshot_.namespace_(name) == nullptr) {
            samples_.erase(name);
            continue;
        }
        std::deque<QueueSample>& samples = samples_[name];
        if (samples.empty() || samples.back().waiting != tenant.waiting ||
            samples.back().running != tenant.running) {
            samples.push_back({wall.unix_ns, tenant.waiting, tenant.running});
        }
        if (samples.size() > kQueueSamplesMax) {
            samples.pop_front();
        }
    }
}

QueuedJob JobQueue::describe(const Waiter& waiter, const QueueQuery& query) const {
    const Line& line = *waiter.line;
    const auto job = snapshot_.job(waiter.job->first, waiter.job->second);
    QueuedJob out = queued_job(snapshot_, job != nullptr ? *job : *line.job, line.least);
    out.allocations = waiter.allocs;
    if (line.is_paused) {
        out.waits_for = paused_.contains(*waiter.job) ? kWaitsForOwnResume : kWaitsForResume;
        out.counted_among = fmt::format(
            "the paused jobs of priority {} in namespace {} and pool {}",
            out.priority,
            out.namespace_,
            out.node_pool
        );
    } else {
        out.counted_among = "the jobs of pool " + out.node_pool;
        out.waits_for = line.reasons.empty() ? "its turn" : describe_wait(line.reasons.front());
        name_holder(out, line.is_held ? line.held_by : std::nullopt, query);
    }
    const auto holder = std::ranges::find(holders_, *waiter.job, &Holder::job);
    if (holder != holders_.end() && holder->progress_at && holder->forecast) {
        out.reserved = true;
        out.expected_start = holder->forecast->is_estimated ? holder->forecast->start.unix_ns : 0;
    }
    return out;
}

void JobQueue::list_lines(const QueueQuery& query, QueueReport& report) const {
    const auto class_of_line = [](const Line& line) {
        return PoolClass{line.job->node_pool, line.first().urgency, line.first().is_batch};
    };
    // Paused jobs are ahead of nobody, and are counted among themselves.
    std::map<PoolClass, std::map<std::string_view, std::int64_t>> counts;
    for (const auto& [key, line] : lines_) {
        counts[class_of_line(line)][line.job->namespace_] +=
            line.is_paused ? 0 : std::ssize(line.waiting) + std::ssize(line.out);
    }
    // Within a class, the namespaces are expected to take turns, the smallest share first.
    const auto position_of = [&](const PoolClass& of, const std::string& ns, std::int64_t index) {
        std::int64_t ahead = index;
        const auto own = counts.find(of);
        for (auto at = counts.lower_bound({std::get<0>(of), INT64_MIN, false}); at != own; ++at) {
            for (const auto& [name, count] : at->second) {
                ahead += count;
            }
        }
        for (const auto& [name, count] : own->second) {
            const bool is_first = std::pair(usage_.fair_share(std::string(name), {}), name) <
                                  std::pair(usage_.fair_share(ns, {}), std::string_view(ns));
            ahead += name == ns ? 0 : std::min(count, index + (is_first ? 1 : 0));
        }
        return ahead + 1;
    };
    struct Cursor {
        std::set<QueueRank>::const_iterator at;
        std::set<QueueRank>::const_iterator end;
        const Line* line;

        bool operator>(const Cursor& other) const { return *at > *other.at; }
    };
    Map<std::priority_queue<Cursor, std::vector<Cursor>, std::greater<>>> merges;
    Map<std::size_t> wanted;
    const auto is_listed = [&](const Line& line) {
        return query.job_id.empty() || line.job->parent_id == query.job_id;
    };
    for (const auto& [key, line] : lines_) {
        const std::string& ns = line.job->namespace_;
        for (const std::set<QueueRank>* ranks : {&line.waiting, &line.out}) {
            if (!ranks->empty() && query.namespaces.contains(ns)) {
                merges[ns].push({ranks->begin(), ranks->end(), &line});
                wanted[ns] += is_listed(line) ? ranks->size() : 0;
            }
        }
    }
    for (auto& [ns, merge] : merges) {
        const auto named = by_job_.find({ns, query.job_id});
        const Uuid named_eval = named == by_job_.end() ? Uuid{} : named->second;
        const std::size_t total = wanted[ns] + (named_eval.is_nil() ? 0 : 1);
        report.total += static_cast<std::int64_t>(total);
        std::map<std::pair<PoolClass, bool>, std::int64_t> passed;
        for (std::size_t left = std::min(total, query.limit); left > 0 && !merge.empty();) {
            Cursor next = merge.top();
            merge.pop();
            const PoolClass of = class_of_line(*next.line);
            const std::int64_t index = passed[{of, next.line->is_paused}]++;
            if (is_listed(*next.line) || next.at->eval == named_eval) {
                report.jobs.push_back(describe(waiters_.at(next.at->eval), query));
                report.jobs.back().position =
                    next.line->is_paused ? index + 1 : position_of(of, ns, index);
                --left;
            }
            if (++next.at != next.end) {
                merge.push(next);
            }
        }
    }
}

void JobQueue::list_gates(const QueueQuery& query, QueueReport& report) const {
    for (const auto& [parent, gate] : gates_.gates()) {
        if (gate.waiting.empty() || !query.namespaces.contains(parent.first)) {
            continue;
        }
        const bool lists_all = query.job_id.empty() || query.job_id == parent.second;
        if (!lists_all && !query.job_id.starts_with(parent.second + "/")) {
            continue;
        }
        report.total += lists_all ? std::ssize(gate.waiting) : 0;
        std::size_t position = 0;
        for (const auto& [rank, id] : gate.waiting) {
            if (++position > query.limit && lists_all) {
                break;
            }
            const auto job =
                lists_all || id == query.job_id ? snapshot_.job(parent.first, id) : nullptr;
            if (job == nullptr) {
                continue;
            }
            const NodeRoom least = least_request(waiting_groups(*job, {}));
            QueuedJob& out = report.jobs.emplace_back(queued_job(snapshot_, *job, least));
            out.position = static_cast<std::int64_t>(position);
            out.counted_among = fmt::format(
                "the children of {}{}",
                parent.second,
                parent.first == "default" ? "" : "@" + parent.first
            );
            for (const model::TaskGroup& group : job->task_groups) {
                out.allocations += group.count;
            }
            out.waits_for =
                paused_.contains(parent) ? kWaitsForResume : "its parent's limit on parallel runs";
            report.total += lists_all ? 0 : 1;
        }
    }
}

QueueReport JobQueue::report(const QueueQuery& query) {
    QueueReport out;
    if (const auto& extension = query.extension) {
        out.extension_delays_holder = std::ranges::any_of(holders_, [&](const Holder& holder) {
            return is_delayed_by(holder, *extension);
        });
        return out;
    }
    if (const auto& proposed = query.proposed) {
        std::optional<JobKey> held_by;
        out.turn = turn_for(*proposed->job, proposed->eval, held_by, proposed->now, proposed->wall);
        name_holder(
            out.jobs.emplace_back(queued_job(snapshot_, *proposed->job, {})), held_by, query
        );
        return out;
    }
    list_lines(query, out);
    list_gates(query, out);
    std::ranges::stable_sort(out.jobs, {}, &QueuedJob::position);
    out.jobs.resize(std::min(out.jobs.size(), query.limit));
    for (auto& [name, tenant] : count_tenants()) {
        if (!query.namespaces.contains(name)) {
            continue;
        }
        tenant.namespace_ = name;
        tenant.share = usage_.share(name, {});
        tenant.recent_share = usage_.recent_share(name);
        if (const auto samples = samples_.find(name); samples != samples_.end()) {
            tenant.history.assign(samples->second.begin(), samples->second.end());
        }
        out.tenants.push_back(std::move(tenant));
    }
    return out;
}

}  // namespace nl::server
