#include "server/verdicts/moving_queue.h"

#include "model/runs/steps.h"
#include "sched/assign/assign.h"
#include "sched/feasible/feasible.h"
#include "sched/feasible/quota_use.h"
#include "sched/turn.h"

#include <algorithm>

namespace nl::server::verdicts {
namespace {

/// The most suitable nodes that are searched for batch work. A larger cluster is assumed to have
/// some.
constexpr std::int64_t kNodesSearchedMax = 64;

/// Returns how many allocations of the group the node could hold if it were empty, up to `most`.
std::int64_t count_on_empty_node(
    const state::Snapshot& state,
    const model::Node& node,
    const model::TaskGroup& group,
    std::int64_t most,
    sched::RegexCache& regexes
) {
    const state::Slot slot = state.node_slot(node.id);
    const state::NodeChunk& chunk = state.columns().chunk_of(slot);
    const std::uint32_t i = state::Columns::place_of(slot);
    const state::ResourceSum ask = state::sum_of(group);
    std::int64_t count = chunk.schedulable(i) ? most : 0;
    for (const auto& [capacity, one] :
         {std::pair(chunk.cpu.at(i), ask.cpu),
          std::pair(chunk.memory.at(i), ask.memory_mb),
          std::pair(chunk.disk.at(i), ask.disk_mb)}) {
        count = one > 0 ? std::min(count, capacity / one) : count;
    }
    if (count <= 0 || !sched::needs_assignment(group)) {
        return std::max<std::int64_t>(count, 0);
    }
    sched::NodeUse use(node);
    Rng rng(0);
    for (std::int64_t n = 0; n < count; ++n) {
        const auto assigned = use.assign(group, state::group_resources(group), regexes, rng);
        if (!assigned) {
            return n;
        }
        use.add(*assigned);
    }
    return count;
}

/// Returns true if batch work runs on the node, or has run there since the job was submitted.
bool has_batch_work(const state::Snapshot& state, const model::Node& node, const model::Job& job) {
    return std::ranges::any_of(state.allocs_of_node(node.id), [&](const state::AllocView& alloc) {
        return model::runs_to_completion(alloc.job(), alloc.group()) &&
               (alloc.holds_resources() || alloc.modify_index() > job.job_modify_index);
    });
}

bool fits_in_unused_quota(
    const state::Snapshot& state,
    const model::Job& job,
    const model::TaskGroup& group,
    std::int64_t count
) {
    sched::QuotaUse quota(state, job.namespace_, job.region);
    state::HeldResources one{.sum = state::sum_of(group), .cores = sched::cores_asked(group)};
    state::HeldResources all;
    all.add(one, count);
    const sched::QuotaAmounts used = quota.used();
    quota.add(used, -1);
    return !quota.exceeded(quota.amounts(all, count * sched::secrets_of(group), nullptr));
}

bool is_group_in_moving_queue(
    const state::Snapshot& state, const model::Job& job, const model::TaskGroup& group
) {
    sched::RegexCache regexes;
    sched::Feasibility rules(job, group, state, regexes);
    std::int64_t missing = job.gang ? group.count : 1;
    if (!fits_in_unused_quota(state, job, group, missing)) {
        return false;
    }
    const bool is_one_per_node = rules.distinct_hosts_of_job() || rules.distinct_hosts_of_group();
    const std::int64_t most = is_one_per_node ? 1 : missing;
    bool is_moving = false;
    std::int64_t searched = 0;
    for (const model::Node& node : state.nodes()) {
        const std::int64_t count = count_on_empty_node(state, node, group, most, regexes);
        if (count == 0 || rules.check(node) != nullptr) {
            continue;
        }
        missing -= count;
        is_moving = is_moving || ++searched > kNodesSearchedMax || has_batch_work(state, node, job);
        if (missing <= 0 && is_moving) {
            return true;
        }
    }
    return false;
}

}  // namespace

bool is_in_moving_queue(
    const state::Snapshot& state, const model::Job& job, const model::Evaluation& eval
) {
    if (job.type != "batch") {
        return false;
    }
    const model::JobSummary* parent = state.job_summary(job.namespace_, job.parent_id);
    if (parent != nullptr && parent->paused) {
        return true;
    }
    return std::ranges::all_of(job.task_groups, [&](const model::TaskGroup& group) {
        const auto failed = eval.failed_tg_allocs.find(group.name);
        if (failed == eval.failed_tg_allocs.end()) {
            return true;
        }
        const model::AllocMetric& reason = failed->second;
        // A job keeps its reason until it is first in line, although its parent may have been
        // resumed, or its first node may have joined.
        const bool lacks_resources = reason.nodes_exhausted > 0 || reason.nodes_evaluated == 0 ||
                                     !reason.quota_exhausted.empty() ||
                                     reason.constraint_filtered.contains(sched::kPausedConstraint);
        return lacks_resources && is_group_in_moving_queue(state, job, group);
    });
}

}  // namespace nl::server::verdicts
