#include "server/evals/batch_usage.h"

#include "model/allocation/device_share.h"
#include "model/job/time_limit.h"
#include "model/runs/steps.h"
#include "sched/feasible/candidates.h"
#include "state/queries/items.h"
#include "state/queries/quotas.h"

#include <algorithm>
#include <cmath>
#include <tuple>

namespace nl::server {
namespace {

/// The number of runs that the typical duration is averaged over.
constexpr std::int64_t kTypicalRuns = 256;
/// Recent usage fades by a factor of e in this time.
constexpr Duration kUsageMemory = hours(1);
/// Work of which nothing is known is trusted to end for this long.
constexpr Duration kUnknownWorkGrace = seconds(30);
constexpr std::size_t kLongestRunsMax = 256;
/// Keeps sums of times from overflowing.
constexpr Duration kRunTimeMax = hours(24) * 3650;

/// Returns the part of recent usage that remains after this time.
double fading(Duration time) {
    return std::exp(-std::max(time, Duration{}).seconds() / kUsageMemory.seconds());
}

double part_of(double used, std::int64_t total) {
    return total > 0 ? used / static_cast<double>(total) : 0.0;
}

bool is_batch_work(const state::AllocView& alloc) {
    return model::runs_to_completion(alloc.job(), alloc.group());
}

JobKey duration_key(const model::Job& job) {
    return {job.namespace_, job.parent_id.empty() ? job.id : job.parent_id};
}

}  // namespace

void BatchUsage::Amounts::add(const Amounts& other, std::int64_t sign) {
    allocs += sign * other.allocs;
    cpu += sign * other.cpu;
    memory_mb += sign * other.memory_mb;
    devices += sign * other.devices;
}

BatchUsage::BatchUsage(const state::Snapshot& snapshot) : snapshot_(snapshot) {
    for (const state::AllocView alloc : snapshot_.allocs()) {
        if (!is_batch_work(alloc)) {
            continue;
        }
        if (alloc.holds_resources()) {
            add(alloc);
        } else {
            learn(alloc, WallTime{alloc.modify_time()});
        }
    }
    for (const model::ItemRecord& item : state::item_records_since(snapshot_, WallTime{})) {
        const model::ItemGroup& group = *item.group;
        if (!item.started.is_zero()) {
            add_recent(
                group.namespace_,
                {.cpu = group.cpu, .memory_mb = group.memory_mb, .devices = group.devices},
                {item.ended, item.ended - item.started}
            );
        }
    }
}

void BatchUsage::add_recent(const std::string& ns, const Amounts& held, Finished run) {
    RecentUsage& recent = recent_[ns];
    const double kept = fading(run.at - recent.at);
    const double weight = 1 - fading(run.took);
    recent.at = std::max(recent.at, run.at);
    recent.cpu = (recent.cpu * kept) + (static_cast<double>(held.cpu) * weight);
    recent.memory_mb = (recent.memory_mb * kept) + (static_cast<double>(held.memory_mb) * weight);
    recent.devices = (recent.devices * kept) + (static_cast<double>(held.devices) * weight);
}

void BatchUsage::add_unlimited_run(Finished run) {
    if (run.took <= longest_run_since(run.at)) {
        return;
    }
    const auto at = longest_runs_.insert_or_assign(run.at, run.took).first;
    while (at != longest_runs_.begin() && std::prev(at)->second <= run.took) {
        longest_runs_.erase(std::prev(at));
    }
    if (longest_runs_.size() > kLongestRunsMax) {
        longest_runs_.erase(longest_runs_.begin());
    }
}

Duration BatchUsage::longest_run_since(WallTime since) const {
    const auto at = longest_runs_.lower_bound(since);
    return at == longest_runs_.end() ? Duration{} : at->second;
}

void BatchUsage::add(const state::AllocView& alloc) {
    const state::HeldResources held = state::held_by(alloc);
    Amounts takes{.allocs = 1, .cpu = held.sum.cpu, .memory_mb = held.sum.memory_mb};
    for (const auto& [name, percent] : held.devices) {
        takes.devices += percent;
    }
    const auto of_namespace = by_namespace_.try_emplace(alloc.namespace_()).first;
    if (running_.try_emplace(alloc.id(), Running{of_namespace, takes}).second) {
        of_namespace->second.add(takes, 1);
    }
}

void BatchUsage::learn(const state::AllocView& alloc, WallTime ended) {
    const Duration took = ended - WallTime{alloc.create_time()};
    if (alloc.server_terminal() || took.ns <= 0) {
        return;
    }
    if (!model::declared_limit(alloc.job(), alloc.group())) {
        add_unlimited_run({ended, std::min(took, kRunTimeMax)});
    }
    if (alloc.client_status() != model::AllocClientStatus::Complete) {
        return;
    }
    finished_ = std::min(finished_ + 1, kTypicalRuns);
    typical_.ns += (took.ns - typical_.ns) / finished_;
    const model::TaskGroup& group = alloc.group();
    if (alloc.job().parent_id.empty() && group.count <= 1 && group.each.is_null()) {
        return;
    }
    std::array<Finished, 2>& last = durations_[duration_key(alloc.job())][group.name];
    if (ended >= last[0].at) {
        last = {Finished{ended, took}, last[0]};
    } else if (ended > last[1].at) {
        last[1] = {ended, took};
    }
}

bool BatchUsage::alloc_changed(const state::AllocChange& change, WallTime wall) {
    if (change.created && change.deployment_id.is_nil() && !model::is_terminal(change.after)) {
        const auto alloc = snapshot_.alloc(change.id);
        if (alloc && is_batch_work(*alloc)) {
            add(*alloc);
            return true;
        }
    }
    const auto known = change.freed ? running_.find(change.id) : running_.end();
    if (known == running_.end()) {
        return false;
    }
    const Running ended = known->second;
    running_.erase(known);
    ended.of_namespace->second.add(ended.takes, -1);
    if (ended.of_namespace->second.allocs == 0) {
        by_namespace_.erase(ended.of_namespace);
    }
    if (const auto alloc = snapshot_.alloc(change.id)) {
        learn(*alloc, wall);
        add_recent(alloc->namespace_(), ended.takes, {wall, wall - WallTime{alloc->create_time()}});
    }
    return true;
}

const BatchUsage::Amounts& BatchUsage::capacity() const {
    if (capacity_) {
        return *capacity_;
    }
    Amounts& all = capacity_.emplace(Amounts{});
    for (const model::Node& node : snapshot_.nodes()) {
        if (node.status != model::NodeStatus::Ready || !node.node_resources) {
            continue;
        }
        const state::Slot slot = snapshot_.node_slot(node.id);
        const state::NodeChunk& chunk = snapshot_.columns().chunk_of(slot);
        all.cpu += chunk.cpu.at(state::Columns::place_of(slot));
        all.memory_mb += chunk.memory.at(state::Columns::place_of(slot));
        for (const auto& device : node.node_resources->devices) {
            all.devices += std::ssize(device.instances) * model::kWholeDevicePercent;
        }
    }
    return all;
}

double BatchUsage::share(const std::string& ns, const Amounts& more) const {
    Amounts held = more;
    if (const auto known = by_namespace_.find(ns); known != by_namespace_.end()) {
        held.add(known->second, 1);
    }
    const Amounts& all = capacity();
    return std::max(
        {part_of(static_cast<double>(held.cpu), all.cpu),
         part_of(static_cast<double>(held.memory_mb), all.memory_mb),
         part_of(static_cast<double>(held.devices), all.devices)}
    );
}

double BatchUsage::recent_share(const std::string& ns) const {
    const auto known = recent_.find(ns);
    if (known == recent_.end()) {
        return 0;
    }
    const RecentUsage& recent = known->second;
    const Amounts& all = capacity();
    const double share_then = std::max(
        {part_of(recent.cpu, all.cpu),
         part_of(recent.memory_mb, all.memory_mb),
         part_of(recent.devices, all.devices)}
    );
    return share_then * fading(time_ - recent.at);
}

std::optional<Duration> BatchUsage::estimate(const model::Job& job, const model::TaskGroup& group)
    const {
    if (const auto limit = model::declared_limit(job, group)) {
        return limit;
    }
    const auto of_job = durations_.find(duration_key(job));
    if (of_job == durations_.end()) {
        return std::nullopt;
    }
    const auto last = of_job->second.find(group.name);
    if (last == of_job->second.end()) {
        return std::nullopt;
    }
    return std::max(last->second[0].took, last->second[1].took);
}

std::optional<Duration> BatchUsage::typical_duration() const {
    return finished_ > 0 ? std::optional(typical_) : std::nullopt;
}

bool BatchUsage::ends_in_time(const Uuid& id, WallTime wall) const {
    const auto alloc = snapshot_.alloc(id);
    if (!alloc || !alloc->holds_resources()) {
        return true;
    }
    const auto limit = model::declared_limit(alloc->job(), alloc->group());
    return limit && wall - WallTime{alloc->create_time()} <= *limit;
}

WallTime BatchUsage::credible_until(const Uuid& id, Duration longest_run, WallTime wall) const {
    const auto alloc = snapshot_.alloc(id);
    if (!alloc || alloc->terminal()) {
        return wall + kRunTimeMax;
    }
    const Duration expected = estimate(alloc->job(), alloc->group()).value_or(Duration{});
    const Duration longest = std::min(std::max(expected, longest_run), kRunTimeMax);
    return WallTime{alloc->create_time()} + std::max(longest * 2, kUnknownWorkGrace);
}

std::vector<sched::EndingAlloc> BatchUsage::ending_for(
    const model::Job& job, Duration longest_run, WallTime wall
) const {
    const std::string_view quota = state::quota_of_namespace(snapshot_, job.namespace_);
    std::vector<sched::EndingAlloc> out;
    for (const auto& [id, running] : running_) {
        const auto alloc = snapshot_.alloc(id);
        const model::Node* node = alloc ? snapshot_.node(alloc->node_id()) : nullptr;
        if (node == nullptr || credible_until(id, longest_run, wall) <= wall) {
            continue;
        }
        const bool shares_nodes =
            sched::in_pool(job, node->node_pool) && sched::in_datacenters(job, node->datacenter);
        if (!shares_nodes &&
            (quota.empty() || state::quota_of_namespace(snapshot_, alloc->namespace_()) != quota)) {
            continue;
        }
        const Duration age = std::max(wall - WallTime{alloc->create_time()}, Duration{});
        const auto expected =
            alloc->server_terminal() ? std::optional(age) : estimate(alloc->job(), alloc->group());
        // Work that has no estimate, or has outlived it, is expected to run as long again.
        const Duration left = expected && *expected >= age ? *expected - age : age;
        out.push_back({id, node->id, wall + std::min(left, kRunTimeMax), expected.has_value()});
    }
    std::ranges::sort(out, {}, [](const sched::EndingAlloc& one) {
        return std::tie(one.expected_end, one.id);
    });
    return out;
}

}  // namespace nl::server
