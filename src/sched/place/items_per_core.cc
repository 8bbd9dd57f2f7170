#include "sched/place/items_per_core.h"

#include "model/node_problems.h"
#include "sched/feasible/feasible.h"
#include "state/queries/submission_notes.h"

#include <algorithm>

namespace nl::sched {

bool runs_one_item_per_core(const state::Snapshot& snapshot, const model::Job& job) {
    const std::optional<std::int64_t> limit = model::submission_of(job).default_parallel;
    if (!limit) {
        return false;
    }
    const model::TaskGroup& group = job.task_groups[0];
    return group.max_parallel > 0 && group.max_parallel == *limit &&
           !state::submission_notes(snapshot, job, group).has_explicit_parallel;
}

std::int64_t core_count(const model::Node& node) {
    const bool is_known = node.node_resources && node.node_resources->cpu;
    return is_known ? std::max<std::int64_t>(node.node_resources->cpu->total_cpu_cores, 1) : 1;
}

std::int64_t items_per_core_limit(
    const state::Snapshot& snapshot, const model::Job& job, std::span<const Uuid> busy_nodes
) {
    RegexCache regexes;
    Feasibility feasibility(job, job.task_groups.at(0), snapshot, regexes);
    const auto takes_items = [&](const model::Node& node) {
        return node.status == model::NodeStatus::Ready &&
               node.scheduling_eligibility == model::NodeEligibility::Eligible &&
               !model::refuses_batch_work(node.attributes) && feasibility.check(node) == nullptr;
    };
    std::int64_t cores = 0;
    for (const model::Node& node : snapshot.nodes()) {
        cores += takes_items(node) ? core_count(node) : 0;
    }
    // Items that finish on a node in maintenance must not keep the other nodes' cores idle.
    const std::int64_t elsewhere = std::ranges::count_if(busy_nodes, [&](const Uuid& id) {
        const model::Node* node = snapshot.node(id);
        return node != nullptr && node->status != model::NodeStatus::Down && !takes_items(*node);
    });
    return cores > 0 ? cores + elsewhere : 0;
}

}  // namespace nl::sched
