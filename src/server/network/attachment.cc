#include "server/network/attachment.h"

#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "server/network/derive.h"
#include "server/updates/restarts.h"
#include "state/queries/network.h"
#include "state/queries/network_callers.h"

#include <algorithm>
#include <set>
#include <string>

namespace nl::server {
namespace {

bool needs_attachment(
    const state::Snapshot& snapshot, const model::Job& job, const std::string& group, Index since
) {
    for (const model::Evaluation& eval : snapshot.evals_of_job(job.namespace_, job.id)) {
        if (is_rolling_restart(eval) &&
            (eval.create_index > since || eval.status == model::EvalStatus::Pending)) {
            return false;
        }
    }
    bool has_detached = false;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.task_group() != group || alloc.terminal()) {
            continue;
        }
        const model::Node* node = snapshot.node(alloc.node_id());
        if (node == nullptr || !node->attributes.contains(overlay::kReadyAttribute)) {
            return false;
        }
        // A later one was placed on the network, so replacing it again would not help.
        has_detached = has_detached || (is_detached(alloc) && alloc.create_index() < since);
    }
    return has_detached;
}

}  // namespace

bool is_detached(const state::AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Running && !alloc.server_terminal() &&
           overlay::gets_address(alloc.group()) && reported_private_address(alloc) == 0;
}

std::vector<model::Evaluation> restarts_for_attachment(
    const state::Snapshot& snapshot, WallTime wall, Rng& rng
) {
    std::vector<model::Evaluation> out;
    if (state::network_rows(snapshot, overlay::Caller::kPrefix).empty()) {
        return out;
    }
    for (const state::JobRow& row : snapshot.jobs()) {
        const model::Job& job = *row.job;
        if (job.stop || (job.type != "service" && job.type != "system")) {
            continue;
        }
        std::set<std::string> groups;
        for (const model::TaskGroup& group : job.task_groups) {
            const Index since = state::services_called_by(snapshot, job, group).since;
            // The update that gives a group its first `allow` replaces it anyway.
            if (since != Index{} && !overlay::requires_network(group) &&
                needs_attachment(snapshot, job, group.name, since)) {
                groups.insert(group.name);
            }
        }
        if (groups.empty()) {
            continue;
        }
        model::Evaluation& restart =
            out.emplace_back(restart_evaluation(snapshot, job, Uuid::random(rng), wall));
        restart.status_description =
            "The job's allocations are replaced to join the private network";
        std::erase_if(restart.plan_annotations->desired_tg_updates, [&](const auto& entry) {
            return !groups.contains(entry.first);
        });
    }
    return out;
}

}  // namespace nl::server
