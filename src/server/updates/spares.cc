#include "server/updates/spares.h"

#include "server/nodes/node_evals.h"
#include "server/updates/replacements.h"

#include <algorithm>

namespace nl::server {
namespace {

/// The least time between two listings of the nodes, each of which reads the jobs' allocations.
constexpr Duration kSpareNodesListedEvery = seconds(1);

bool wants_spare(const model::TaskGroup& group) {
    return group.disconnect && group.disconnect->spare.value_or(false);
}

bool is_protected(const state::AllocView& alloc) {
    return wants_spare(alloc.group()) && !alloc.terminal() && !alloc.canary();
}

}  // namespace

void Spares::rebuild(const state::Snapshot& snapshot) {
    for (const state::JobRow& row : snapshot.jobs()) {
        if (std::ranges::any_of(row.job->task_groups, wants_spare)) {
            jobs_.emplace(row.job->namespace_, row.job->id);
            has_changed_ = true;
        }
    }
}

void Spares::applied(const state::Effects& effects, const state::Snapshot& snapshot) {
    for (const state::Change& change : effects.changes) {
        if (change.table != state::TableId::Jobs) {
            continue;
        }
        const auto job = snapshot.job(change.namespace_, change.key);
        if (job != nullptr && std::ranges::any_of(job->task_groups, wants_spare)) {
            jobs_.emplace(change.namespace_, change.key);
        } else if (!jobs_.empty() && jobs_.erase({change.namespace_, change.key}) > 0) {
            has_changed_ = true;
        }
    }
    has_changed_ = has_changed_ || (!jobs_.empty() && !effects.allocs.empty());
}

std::optional<std::set<Uuid>> Spares::take_nodes(const state::Snapshot& snapshot, Instant now) {
    if (!has_changed_ || now < listing_due_) {
        return std::nullopt;
    }
    has_changed_ = false;
    listing_due_ = now + kSpareNodesListedEvery;
    std::set<Uuid> nodes;
    for (const auto& [ns, id] : jobs_) {
        for (const state::AllocView alloc : snapshot.allocs_of_job(ns, id)) {
            if (is_protected(alloc)) {
                nodes.insert(alloc.node_id());
            }
        }
    }
    return nodes;
}

std::optional<std::string> server_on_machine(
    const model::Node& node, const std::vector<state::ServerRow>& servers
) {
    const auto host = [](std::string_view address) {
        return address.substr(0, address.rfind(':'));
    };
    for (const state::ServerRow& server : servers) {
        if (!node.http_addr.empty() && host(server.http_address) == host(node.http_addr)) {
            return server.rpc_address;
        }
    }
    return std::nullopt;
}

std::optional<state::Command> request_spares(
    const state::Snapshot& snapshot, const std::vector<Uuid>& silent_nodes, WallTime wall, Rng& rng
) {
    state::commands::AllocDesiredTransition command;
    std::set<Disruptions::JobKey> jobs;
    for (const Uuid& node : silent_nodes) {
        for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
            const auto job =
                is_protected(alloc) ? snapshot.job(alloc.namespace_(), alloc.job_id()) : nullptr;
            if (job == nullptr) {
                continue;
            }
            command.items.push_back(planned_replacement(alloc, model::ReplacementOwner::Failover));
            if (jobs.emplace(job->namespace_, job->id).second) {
                command.evals.push_back(job_evaluation(*job, "node-update", wall, rng));
            }
        }
    }
    if (command.items.empty()) {
        return std::nullopt;
    }
    return state::make_command(command, wall, rng.next());
}

}  // namespace nl::server
