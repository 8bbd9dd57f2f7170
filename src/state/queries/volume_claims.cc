#include "state/queries/volume_claims.h"

#include "model/allocation/volume_claim.h"

#include <algorithm>

namespace nl::state {
namespace {

/// Returns true if some node offers the volume, and none has it on its own disk.
bool is_portable_everywhere(const Snapshot& snapshot, const std::string& name) {
    bool is_offered = false;
    for (const model::Node& node : snapshot.nodes()) {
        if (node.host_volumes.contains(name)) {
            if (!model::is_portable_volume(node, name)) {
                return false;
            }
            is_offered = true;
        }
    }
    return is_offered;
}

}  // namespace

std::vector<ClaimedVolume> claimed_volumes(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    std::vector<ClaimedVolume> out;
    for (const model::TaskGroupHostVolumeClaim& claim : snapshot.host_volume_claims()) {
        const auto is_own_claim = [&](const model::TaskGroupHostVolumeClaim& other) {
            return other.task_group_name == group.name && other.volume_name == claim.volume_name &&
                   model::is_claim_of(other, job, group.name);
        };
        // The claim of a former group counts only until this group has one.
        if (!model::is_claim_of(claim, job, group.name) ||
            (!is_own_claim(claim) &&
             std::ranges::any_of(snapshot.host_volume_claims(), is_own_claim))) {
            continue;
        }
        const model::HostVolume* volume = snapshot.host_volume(job.namespace_, claim.volume_id);
        const std::string& place = volume != nullptr ? volume->node_id : claim.node_id;
        const Uuid id = Uuid::parse(place).value_or(Uuid());
        const model::Node* node = snapshot.node(id);
        if (node != nullptr && !model::is_portable_volume(*node, claim.volume_name)) {
            out.push_back({&claim, id, node->name});
        } else if (node == nullptr && !place.empty()) {
            out.push_back({&claim, id, volume != nullptr ? place : claim.node_name});
        }
    }
    return out;
}

const model::VolumeRequest* volume_without_canaries(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    for (const auto& [label, request] : group.volumes) {
        if (model::has_one_writing_version(job, group, request) &&
            !is_portable_everywhere(snapshot, request.source)) {
            return &request;
        }
    }
    return nullptr;
}

}  // namespace nl::state
