#include "server/runs/gang_peers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <string>
#include <tuple>
#include <vector>

namespace nl::server {
namespace {

/// Ranks count through the groups in the job's order, and within a group by allocation index.
std::size_t gang_rank(const state::AllocView& member) {
    std::size_t rank = member.name_index();
    for (const model::TaskGroup& group : member.job().task_groups) {
        if (group.name == member.task_group()) {
            break;
        }
        rank += static_cast<std::size_t>(group.count);
    }
    return rank;
}

std::string gang_port_variable(std::string label) {
    std::ranges::replace_if(label, [](unsigned char c) { return std::isalnum(c) == 0; }, '_');
    return "NOMAD_GANG_ADDRS_" + label;
}

/// Returns the variables that all members of the attempt share.
StringMap gang_variables(const state::Snapshot& snapshot, const state::AllocView& one) {
    const model::Job& job = one.job();
    std::size_t size = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        size += static_cast<std::size_t>(group.count);
    }
    Map<std::vector<std::string>> lists;
    const auto put = [&](const std::string& name, std::size_t rank, std::string value) {
        lists.try_emplace(name, size).first->second.at(rank) = std::move(value);
    };
    for (const state::AllocView member : snapshot.allocs_of_job(job.namespace_, job.id)) {
        const std::size_t rank = gang_rank(member);
        if (member.create_index() != one.create_index() || rank >= size) {
            continue;
        }
        std::string host;
        if (const model::AllocatedResources* own = member.own_resources(); own && own->shared) {
            for (const model::AllocatedPortMapping& port : own->shared->ports) {
                host = host.empty() ? port.host_ip : host;
                put(gang_port_variable(port.label),
                    rank,
                    port.host_ip.contains(':') ? fmt::format("[{}]:{}", port.host_ip, port.value)
                                               : fmt::format("{}:{}", port.host_ip, port.value));
            }
        }
        if (const model::Node* node = snapshot.node(member.node_id()); node && host.empty()) {
            const auto address = node->attributes.find("unique.network.ip-address");
            host = address == node->attributes.end() ? node->name : address->second;
        }
        put("NOMAD_GANG_HOSTS", rank, std::move(host));
    }
    StringMap out{{"NOMAD_GANG_SIZE", fmt::format("{}", size)}};
    for (const auto& [name, list] : lists) {
        out.emplace(name, fmt::format("{}", fmt::join(list, ",")));
    }
    return out;
}

}  // namespace

void add_gang_peers(protocol::AllocChanges& changes, const state::Snapshot& snapshot) {
    if (std::ranges::none_of(changes.jobs, [](const auto& job) { return job->gang; })) {
        return;
    }
    std::map<std::tuple<std::string, std::string, Index>, StringMap> attempts;
    for (protocol::PushedAlloc& pushed : changes.changed) {
        const auto view = snapshot.alloc(pushed.alloc.id);
        if (!view || !view->job().gang || view->client_terminal()) {
            continue;
        }
        const auto [known, is_new] =
            attempts.try_emplace({view->namespace_(), view->job_id(), view->create_index()});
        if (is_new) {
            known->second = gang_variables(snapshot, *view);
        }
        pushed.alloc.gang_env = known->second;
        pushed.alloc.gang_env["NOMAD_GANG_RANK"] = fmt::format("{}", gang_rank(*view));
    }
}

}  // namespace nl::server
