#include "sched/place/submitter_items.h"

#include "model/node_mounts.h"
#include "model/node_problems.h"
#include "model/runs/node_faults.h"
#include "model/runs/submission.h"
#include "model/runs/submitter.h"
#include "sched/assign/assign.h"
#include "sched/feasible/candidates.h"
#include "sched/feasible/feasible.h"

#include <algorithm>

namespace nl::sched {
namespace {

const model::NodeFault* fault_on_node(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& node
) {
    const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
    if (summary == nullptr) {
        return nullptr;
    }
    const auto found = std::ranges::find(summary->node_faults, node, &model::NodeFault::node_id);
    return found == summary->node_faults.end() ? nullptr : &*found;
}

}  // namespace

std::size_t item_capacity(const state::Snapshot& snapshot, const model::TaskGroup& group) {
    if (!model::runs_as_submitter(group) || !group.tasks[0].resources ||
        group.tasks[0].resources->cores < 1) {
        return 0;
    }
    const std::int64_t fraction = group.tasks[0].resources->millicores;
    const std::int64_t items_per_core = fraction > 0 ? model::kMillicoresPerCore / fraction : 1;
    std::int64_t total = 0;
    for (const model::Node& node : snapshot.nodes()) {
        if (node.node_resources && node.node_resources->cpu) {
            const auto& cpu = *node.node_resources->cpu;
            total +=
                items_per_core *
                std::max<std::int64_t>(cpu.total_cpu_cores, std::ssize(cpu.reservable_cpu_cores));
        }
        if (total >= group.count) {
            return 0;
        }
    }
    return static_cast<std::size_t>(total);
}

bool gives_item_cores(const model::Node& node) {
    const auto found = node.attributes.find(model::kItemCoresAttribute);
    return found != node.attributes.end() && found->second == "true";
}

bool avoids_node(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& node, WallTime now
) {
    const model::NodeFault* fault = fault_on_node(snapshot, job, node);
    return fault != nullptr && now < fault->retry_time;
}

bool is_large_enough(
    const Candidates& candidates,
    std::uint32_t position,
    const model::TaskGroup& group,
    RegexCache& regexes
) {
    const state::ResourceSum asked = state::sum_of(group);
    Rng rng(0);
    return asked.memory_mb <= candidates.columns.memory[position] &&
           asked.disk_mb <= candidates.columns.disk[position] &&
           NodeUse(candidates.node(position))
               .assign(group, state::group_resources(group), regexes, rng)
               .has_value();
}

bool has_only_faulty_nodes(const state::Snapshot& snapshot, const model::Job& job, WallTime now) {
    const model::TaskGroup& group = job.task_groups.at(0);
    RegexCache regexes;
    Feasibility feasibility(job, group, snapshot, regexes);
    const Candidates candidates(snapshot, job);
    bool has_eligible_node = false;
    for (std::uint32_t i = 0; i < candidates.size(); ++i) {
        const model::Node& node = candidates.node(i);
        // The job is never tried on a node that is too small, so that one never counts as faulty.
        if (!is_large_enough(candidates, i, group, regexes) ||
            model::refuses_batch_work(node.attributes) || feasibility.check(node) != nullptr) {
            continue;
        }
        const model::NodeFault* fault = fault_on_node(snapshot, job, node.id);
        // Work waits for a file server for as long as a process on a hard mount would.
        if (fault == nullptr || !model::has_outlasted_patience(*fault, now) ||
            model::waits_for_file_server(node.attributes)) {
            return false;
        }
        has_eligible_node = true;
    }
    return has_eligible_node;
}

}  // namespace nl::sched
