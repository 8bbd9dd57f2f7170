#include "server/network/last_instances.h"

#include "model/allocation/instance_data.h"
#include "overlay/selector.h"
#include "server/network/derive.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"

#include <algorithm>

namespace nl::server {
namespace {

bool may_still_serve(const state::AllocView& alloc, overlay::Address address) {
    using enum model::AllocClientStatus;
    const state::StopProof proof = alloc.row().stop_proof;
    return (alloc.client_status() == Running || alloc.client_status() == Lost) &&
           proof != state::StopProof::Driver && proof != state::StopProof::Operator &&
           model::lease_of(alloc.group()) == Duration{} && address != 0 &&
           reported_private_address(alloc) == address;
}

bool is_still_wanted(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    return job != nullptr && !job->stop && job->create_index == alloc.job().create_index &&
           std::ranges::any_of(job->task_groups, [&](const model::TaskGroup& group) {
               return group.name == alloc.task_group() && group.count > 0;
           });
}

/// Writes to a copy that a restore has replaced would be lost.
bool uses_superseded_volume(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    for (const auto& [label, request] : alloc.group().volumes) {
        for (const model::HostVolume& volume : snapshot.host_volumes(alloc.namespace_())) {
            if (requests_host_volume(request, volume.name) &&
                is_superseded(volume, alloc.node_id().str())) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

std::vector<overlay::Instance> last_instances_of(
    const state::Snapshot& snapshot, const state::AllocView& alloc, overlay::Address address
) {
    std::vector<overlay::Instance> out;
    const model::Node* node = snapshot.node(alloc.node_id());
    if (node == nullptr || node->status != model::NodeStatus::Down ||
        !may_still_serve(alloc, address) || !is_still_wanted(snapshot, alloc) ||
        uses_superseded_volume(snapshot, alloc)) {
        return out;
    }
    for (const overlay::ServicePort& port : derive_member(alloc, address).ports) {
        if (overlay::is_plain_name(port.service)) {
            out.push_back(
                {.service = overlay::service_key(alloc.namespace_(), port.service),
                 .namespace_ = alloc.namespace_(),
                 .node = node->id,
                 .address = address,
                 .port = port.port,
                 .healthy = true}
            );
        }
    }
    for (const model::ServiceRegistration& row : snapshot.services(alloc.namespace_())) {
        if (out.empty()) {
            break;
        }
        // A successor on the same data replaces it as soon as it has started.
        const bool replaces =
            !row.unhealthy || (row.job_id == alloc.job_id() && !alloc.group().volumes.empty());
        if (replaces) {
            const std::string key = overlay::service_key(row.namespace_, row.service_name);
            std::erase_if(out, [&](const overlay::Instance& one) { return one.service == key; });
        }
    }
    return out;
}

}  // namespace nl::server
