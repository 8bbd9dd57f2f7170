#include "server/nodes/node_evals.h"

#include "sched/feasible/candidates.h"
#include "sched/feasible/feasible.h"
#include "state/queries/sticky_disks.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

namespace nl::server {
namespace {

bool is_system(const model::Job& job) {
    return job.type == "system" || job.type == "sysbatch";
}

/// Returns true if the job may start on further nodes. A run that is over does not
/// (sched/causes.h).
bool covers_nodes(const model::Job& job) {
    return is_system(job) && !job.stop && job.status != "dead" &&
           !(job.periodic && job.periodic->enabled) && !(job.parameterized_job && !job.dispatched);
}

bool is_open_for_work(const model::Node& node) {
    return node.status == model::NodeStatus::Ready &&
           node.scheduling_eligibility == model::NodeEligibility::Eligible && !node.drain_strategy;
}

/// Tests the job's current version and, until that is stable, those that may run in its place.
template <class Predicate>
bool any_placeable_version(const state::Snapshot& snapshot, const model::Job& job, Predicate test) {
    return test(job) || (job.type == "system" && !job.stable &&
                         std::ranges::any_of(
                             snapshot.job_versions(job.namespace_, job.id),
                             [&](const state::JobVersionRow& row) { return test(*row.job); }
                         ));
}

}  // namespace

model::Evaluation job_evaluation(
    const model::Job& job, std::string_view triggered_by, WallTime wall, Rng& rng
) {
    model::Evaluation eval;
    eval.id = Uuid::random(rng);
    eval.namespace_ = job.namespace_;
    eval.priority = job.priority;
    eval.type = job.type;
    eval.triggered_by = triggered_by;
    eval.job_id = job.id;
    eval.job_modify_index = job.modify_index;
    eval.status = model::EvalStatus::Pending;
    eval.create_time = wall.unix_ns;
    eval.modify_time = wall.unix_ns;
    return eval;
}

std::vector<model::Evaluation> node_evaluations(
    const state::Snapshot& snapshot,
    const model::Node& node,
    std::string_view triggered_by,
    WallTime wall,
    Rng& rng
) {
    std::vector<model::Evaluation> evals;
    std::set<std::pair<std::string, std::string>> done;
    const auto add = [&](const model::Job& job) {
        if (!done.emplace(job.namespace_, job.id).second) {
            return;
        }
        model::Evaluation eval = job_evaluation(job, triggered_by, wall, rng);
        eval.node_id = node.id;
        eval.node_modify_index = node.modify_index;
        evals.push_back(std::move(eval));
    };
    const bool takes_work = is_open_for_work(node);
    // What was lost with the node, or drained from it, has not come to its end there.
    const auto may_go_on = [&](const state::AllocView& alloc) {
        if (!takes_work || alloc.job().type != "sysbatch" || !alloc.server_terminal() ||
            !alloc.details().next_allocation.is_nil()) {
            return false;
        }
        const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
        return job != nullptr && !job->stop && job->version == alloc.job().version;
    };
    // A placement that waits for this node because of a sticky disk may now go elsewhere.
    const auto may_wait_for_disk = [&](const state::AllocView& alloc) {
        const state::StickyDisk* disk = takes_work || alloc.job().type != "service"
                                            ? nullptr
                                            : state::disk_owned_by(snapshot, alloc.id());
        if (disk == nullptr || !state::is_disk_wanted(snapshot, *disk)) {
            return false;
        }
        const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
        return job != nullptr && !job->stop;
    };
    for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
        // One told to stop and still running counts too: on a lost node it must be written off.
        if (!alloc.client_terminal() || may_go_on(alloc) || may_wait_for_disk(alloc)) {
            add(alloc.job());
        }
    }
    if (takes_work) {
        for (const state::JobRow& row : snapshot.jobs()) {
            const model::Job& job = *row.job;
            if (covers_nodes(job) && any_placeable_version(snapshot, job, [&](const model::Job& v) {
                    return sched::in_pool(v, node.node_pool) &&
                           sched::in_datacenters(v, node.datacenter);
                })) {
                add(job);
            }
        }
    }
    return evals;
}

std::vector<model::Evaluation> newer_sysbatch_evaluations(
    const state::Snapshot& snapshot, Index index, WallTime wall, Rng& rng
) {
    std::vector<model::Evaluation> evals;
    if (snapshot.table_index({state::TableId::Jobs}) <= index) {
        return evals;
    }
    for (const state::JobRow& row : snapshot.jobs()) {
        if (row.job->job_modify_index > index && row.job->type == "sysbatch" &&
            covers_nodes(*row.job)) {
            evals.push_back(job_evaluation(*row.job, "node-update", wall, rng));
        }
    }
    return evals;
}

std::vector<model::Evaluation> missing_system_job_evaluations(
    const state::Snapshot& snapshot, const std::set<Uuid>& nodes, WallTime wall, Rng& rng
) {
    std::vector<model::Evaluation> evals;
    if (nodes.empty()) {
        return evals;
    }
    sched::RegexCache regexes;
    for (const state::JobRow& row : snapshot.jobs()) {
        const model::Job& job = *row.job;
        // A system job is also "dead" while it has no node at all.
        if (job.type != "system" || job.stop) {
            continue;
        }
        // A failed allocation holds its node, too.
        std::set<std::pair<std::string_view, Uuid>> placed;
        for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
            if (!alloc.server_terminal() &&
                alloc.client_status() != model::AllocClientStatus::Lost) {
                placed.emplace(alloc.task_group(), alloc.node_id());
            }
        }
        const auto lacks_node = [&](const model::Job& version) {
            return std::ranges::any_of(version.task_groups, [&](const model::TaskGroup& group) {
                sched::Feasibility rules(version, group, snapshot, regexes);
                return group.count > 0 && std::ranges::any_of(nodes, [&](const Uuid& id) {
                           const model::Node* node = snapshot.node(id);
                           return node != nullptr && is_open_for_work(*node) &&
                                  !placed.contains({group.name, id}) &&
                                  sched::in_pool(version, node->node_pool) &&
                                  sched::in_datacenters(version, node->datacenter) &&
                                  rules.check(*node) == nullptr;
                       });
            });
        };
        // Only a failed or unpromoted version has older ones placed for it.
        const model::Deployment* latest = snapshot.latest_deployment(job.namespace_, job.id);
        const bool may_be_held =
            latest != nullptr && latest->status != model::DeploymentStatus::Successful;
        if (may_be_held ? any_placeable_version(snapshot, job, lacks_node) : lacks_node(job)) {
            evals.push_back(job_evaluation(job, "node-update", wall, rng));
        }
    }
    return evals;
}

std::vector<model::Evaluation> changed_node_evaluations(
    const state::Snapshot& snapshot,
    const model::Node& before,
    const model::Node& after,
    WallTime wall,
    Rng& rng
) {
    // Only what an operator sets rules a job out. A driver that is briefly unhealthy must not.
    model::Node relabeled = before;
    relabeled.meta = after.meta;
    relabeled.node_class = after.node_class;
    relabeled.node_pool = after.node_pool;
    relabeled.datacenter = after.datacenter;
    sched::RegexCache regexes;
    const auto is_affected = [&](const model::Job& version) {
        return std::ranges::any_of(version.task_groups, [&](const model::TaskGroup& group) {
            sched::Feasibility rules(version, group, snapshot, regexes);
            const bool matches = rules.check(after) == nullptr;
            return rules.check(before) == nullptr ? !matches && rules.check(relabeled) != nullptr
                                                  : matches;
        });
    };
    std::vector<model::Evaluation> evals;
    for (const state::JobRow& row : snapshot.jobs()) {
        const model::Job& job = *row.job;
        if (covers_nodes(job) && any_placeable_version(snapshot, job, is_affected)) {
            model::Evaluation& eval =
                evals.emplace_back(job_evaluation(job, "node-update", wall, rng));
            eval.node_id = before.id;
            eval.node_modify_index = before.modify_index;
        }
    }
    return evals;
}

}  // namespace nl::server
