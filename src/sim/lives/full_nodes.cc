#include "sim/lives/full_nodes.h"

#include "server/updates/drain_waits.h"
#include "server/updates/restarts.h"
#include "sim/life.h"
#include "state/commands/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace nl::sim {
namespace {

/// Longer than every deadline that the scenarios give a replacement or a restart.
constexpr Duration kFullNodesSettleFor = minutes(12);
/// A wait counts only if it is the same after this time, because it may be about to end.
constexpr Duration kWaitConfirmedAfter = minutes(2);

std::vector<Uuid> node_ids(const state::Snapshot& snapshot) {
    std::vector<Uuid> out;
    for (const model::Node& node : snapshot.nodes()) {
        out.push_back(node.id);
    }
    return out;
}

bool has_allocation_that_fits(
    const state::Snapshot& snapshot, const model::Evaluation& blocked, WallTime wall
) {
    const model::Plan forced =
        sched::schedule({.eval = blocked, .snapshot = snapshot, .now = wall, .rng = Rng(1)});
    return !forced.placements.empty();
}

/// Returns true if the deployment waits for an operator or for room, which its status says.
bool has_named_wait(const state::Snapshot& snapshot, const model::Deployment& deployment) {
    const model::JobSummary* summary =
        snapshot.job_summary(deployment.namespace_, deployment.job_id);
    const bool is_system = snapshot.job(deployment.namespace_, deployment.job_id)->type == "system";
    // As in Nomad, a deployment also waits for the groups that it does not update in steps.
    const bool lacks_room =
        !is_system && std::ranges::any_of(summary->summary, [](const auto& entry) {
            return entry.second.queued > 0;
        });
    return std::ranges::any_of(deployment.task_groups, [&](const auto& entry) {
        const model::DeploymentState& group = entry.second;
        const bool has_deadline = group.progress_deadline.ns > 0 &&
                                  group.healthy_allocs < group.desired_total &&
                                  !group.require_progress_by.is_zero();
        return (group.desired_canaries > 0 && !group.promoted) || lacks_room || has_deadline;
    });
}

}  // namespace

void FullNodes::leave_room(const Uuid& id, std::int64_t instances) {
    const state::Snapshot snapshot = cluster_.snapshot();
    std::int64_t largest = 0;
    std::int64_t used = 0;
    for (const state::AllocView alloc : snapshot.allocs()) {
        largest = std::max(largest, alloc.takes().memory_mb);
        used += alloc.holds_resources() && alloc.node_id() == id ? alloc.takes().memory_mb : 0;
    }
    model::Node node = *snapshot.node(id);
    const std::int64_t unused = node.node_resources->memory->memory_mb - used;
    if (instances < 0) {
        node.reserved_resources.reset();
    } else {
        node.reserved_resources.ensure().memory.ensure().memory_mb =
            std::max<std::int64_t>(unused - instances * largest, 0);
    }
    static_cast<void>(cluster_.command(state::commands::NodeRegister{.node = std::move(node)}));
}

void FullNodes::fill_all() {
    for (const Uuid& node : node_ids(cluster_.snapshot())) {
        leave_room(node, rng_.below(4) == 0 ? 1 : 0);
    }
}

void FullNodes::step() {
    const std::vector<Uuid> nodes = node_ids(cluster_.snapshot());
    const std::uint64_t choice = rng_.below(8);
    if (choice < 2) {
        fill_all();
    } else if (choice == 2 && !nodes.empty()) {
        leave_room(nodes[rng_.below(nodes.size())], rng_.between(1, 2));
    }
}

std::string FullNodes::unexplained_wait() {
    const state::Snapshot snapshot = cluster_.snapshot();
    for (const model::Evaluation& eval : snapshot.evals()) {
        // Batch work may also wait for its turn, which the scenario `backlogs` checks.
        if (eval.status == model::EvalStatus::Blocked && eval.type != "batch" &&
            has_allocation_that_fits(snapshot, eval, cluster_.wall)) {
            return fmt::format(
                "a forced evaluation would place what {} waits for\n{}",
                eval.id,
                picture(snapshot, eval.job_id)
            );
        }
        if (server::is_restart(eval) && eval.status == model::EvalStatus::Pending) {
            return "a restart does not end\n" + picture(snapshot, eval.job_id);
        }
    }
    for (const model::Node& node : snapshot.nodes()) {
        if (node.drain_strategy && server::drain_wait(snapshot, node, cluster_.wall).empty()) {
            std::string jobs;
            for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
                jobs += alloc.terminal() ? "" : picture(snapshot, alloc.job_id());
            }
            return fmt::format("the drain of {} does not name its wait\n{}", node.id, jobs);
        }
    }
    for (const model::Deployment& deployment : snapshot.deployments()) {
        if (deployment.status == model::DeploymentStatus::Running &&
            !has_named_wait(snapshot, deployment)) {
            return "a deployment waits for nothing\n" + picture(snapshot, deployment.job_id);
        }
    }
    for (const state::AllocView alloc : snapshot.allocs()) {
        const model::Node* node = snapshot.node(alloc.node_id());
        if (!alloc.terminal() && alloc.details().desired_transition.migrate.value_or(false) &&
            alloc.details().replacement && node != nullptr && !node->drain_strategy) {
            return fmt::format(
                "{} is to be replaced, but nothing owns that\n{}",
                alloc.id(),
                picture(snapshot, alloc.job_id())
            );
        }
    }
    return "";
}

std::string FullNodes::settle() {
    // Nodes that have just returned register their whole capacity.
    cluster_.advance(seconds(10));
    fill_all();
    cluster_.advance(kFullNodesSettleFor);
    std::string problem = unexplained_wait();
    if (!problem.empty()) {
        cluster_.advance(kWaitConfirmedAfter);
        problem = unexplained_wait() == problem ? "on full nodes, " + problem : "";
    }
    for (const Uuid& node : node_ids(cluster_.snapshot())) {
        leave_room(node, -1);
    }
    return problem;
}

}  // namespace nl::sim
