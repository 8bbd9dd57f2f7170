#include "server/volumes/volume_users.h"

#include "model/allocation/instance_data.h"
#include "server/nodes/node_evals.h"
#include "server/volumes/volume_location.h"

#include <algorithm>

namespace nl::server {
namespace {

constexpr Duration kLingeringTasksEndWithin = minutes(1);

bool alloc_uses_volume(const state::AllocView& alloc, const model::HostVolume& volume) {
    return alloc.namespace_() == volume.namespace_ &&
           std::ranges::any_of(alloc.group().volumes, [&](const auto& entry) {
               return entry.second.type == "host" &&
                      model::volume_source(entry.second, alloc.name_index()) == volume.name;
           });
}

bool group_requests_volume(const model::TaskGroup& group, const std::string& name) {
    return std::ranges::any_of(group.volumes, [&](const auto& entry) {
        return requests_host_volume(entry.second, name);
    });
}

/// Returns true if a group that uses `volume` needs `other` on the same node.
bool is_needed_with(
    const state::Snapshot& snapshot,
    const model::HostVolume& volume,
    const model::HostVolume& other,
    const model::Node* target
) {
    const auto index_of = [](const std::string& name) {
        return name.substr(std::min(name.rfind('['), name.size()));
    };
    const bool has_namesake = target != nullptr && target->host_volumes.contains(other.name);
    for (const auto& [job, group] :
         groups_requesting_volume(snapshot, volume.namespace_, volume.name)) {
        for (const auto& [label, request] : group->volumes) {
            if (requests_host_volume(request, other.name) &&
                (!request.per_alloc || index_of(other.name) == index_of(volume.name)) &&
                !(request.read_only && has_namesake)) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

bool requests_host_volume(const model::VolumeRequest& request, std::string_view name) {
    return request.type == "host" &&
           (request.per_alloc ? name.starts_with(request.source + "[") : name == request.source);
}

std::vector<state::AllocView> host_volume_allocs(
    const state::Snapshot& snapshot, const model::HostVolume& volume
) {
    std::vector<state::AllocView> out;
    const Uuid node = Uuid::parse(volume.node_id).value_or(Uuid());
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (!alloc.client_terminal() && alloc_uses_volume(alloc, volume)) {
            out.push_back(alloc);
        }
    }
    return out;
}

std::optional<state::AllocView> lingering_volume_alloc(
    const state::Snapshot& snapshot, const model::HostVolume& volume, WallTime wall
) {
    const model::Node* node = node_with_id(snapshot, volume.node_id);
    if (node == nullptr) {
        return std::nullopt;
    }
    const WallTime returned{seconds(node->status_updated_at).ns};
    for (const state::AllocView alloc : snapshot.allocs_of_node(node->id)) {
        // A node reports nothing about an allocation that it has forgotten, so the wait is bounded.
        if (alloc.row().stop_proof != state::StopProof::Driver &&
            alloc_uses_volume(alloc, volume) &&
            wall < std::max(returned, WallTime{alloc.modify_time()}) + kLingeringTasksEndWithin) {
            return alloc;
        }
    }
    return std::nullopt;
}

std::vector<std::pair<const model::Job*, const model::TaskGroup*>> groups_requesting_volume(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& name
) {
    std::vector<std::pair<const model::Job*, const model::TaskGroup*>> out;
    for (const state::JobRow& row : snapshot.jobs(ns)) {
        for (const model::TaskGroup& group : row.job->task_groups) {
            if (row.job->parent_id.empty() && group_requests_volume(group, name)) {
                out.emplace_back(row.job.get(), &group);
            }
        }
    }
    return out;
}

std::vector<model::Evaluation> volume_evaluations(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& name,
    WallTime wall,
    Rng& rng
) {
    std::vector<model::Evaluation> out;
    for (const state::JobRow& row : snapshot.jobs(ns)) {
        const model::Job& job = *row.job;
        const bool is_parent = job.periodic || (job.parameterized_job && !job.dispatched);
        if (!job.stop && job.status != "dead" && !is_parent &&
            std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
                return group_requests_volume(group, name);
            })) {
            out.push_back(job_evaluation(job, "job-register", wall, rng));
        }
    }
    return out;
}

std::vector<const model::HostVolume*> volumes_moving_together(
    const state::Snapshot& snapshot, const model::HostVolume& volume, const std::string& target_id
) {
    const model::Node* target = node_with_id(snapshot, target_id);
    std::vector<const model::HostVolume*> out{&volume};
    for (std::size_t i = 0; i < out.size(); ++i) {
        for (const model::HostVolume& other : snapshot.host_volumes(volume.namespace_)) {
            const bool is_candidate =
                other.node_id == target_id
                    ? !other.stale_node_id.empty()
                    : other.node_id == volume.node_id || other.move_node_id == target_id;
            if (is_candidate && std::ranges::count(out, &other) == 0 &&
                is_needed_with(snapshot, *out[i], other, target)) {
                out.push_back(&other);
            }
        }
    }
    return out;
}

}  // namespace nl::server
