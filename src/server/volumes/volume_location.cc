#include "server/volumes/volume_location.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

constexpr std::string_view kVolumeUnavailable = "unavailable";

const model::Node* recorded_node(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    return snapshot.node(Uuid::parse(volume.node_id).value_or(Uuid()));
}

bool offers_volume(const model::Node& node, const model::HostVolume& volume) {
    const auto offered = node.host_volumes.find(volume.name);
    return offered != node.host_volumes.end() && offered->second.id == volume.id;
}

bool is_requested_by(const model::Job& job, const std::string& name) {
    return std::ranges::any_of(job.task_groups, [&](const model::TaskGroup& group) {
        return std::ranges::any_of(group.volumes, [&](const auto& entry) {
            const model::VolumeRequest& request = entry.second;
            return request.type == "host" &&
                   (request.per_alloc ? name.starts_with(request.source + "[")
                                      : name == request.source);
        });
    });
}

std::string advice_for_volume(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    const model::Node* node = recorded_node(snapshot, volume);
    if (volume.state == model::kVolumeMoving) {
        return "is being moved. If the move was interrupted, run nomad-lite volume move again, or "
               "add -cancel.";
    }
    if (volume.state == model::kVolumeRestoring) {
        return "waits for its restore. If that has failed, run nomad-lite volume restore again.";
    }
    if (node == nullptr || node->status != model::NodeStatus::Ready) {
        return fmt::format(
            "is on {}. Bring that node back, or restore a backup with nomad-lite volume restore "
            "-create.",
            node == nullptr ? "a node that has left the cluster"
                            : fmt::format("node \"{}\", which is not ready", node->name)
        );
    }
    if (shown_volume_state(snapshot, volume) == kVolumeUnavailable) {
        return fmt::format(
            "is missing on node \"{}\". Make its directory {} available, and restart that agent.",
            node->name,
            volume.host_path
        );
    }
    return "";
}

}  // namespace

std::string shown_volume_state(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    const model::Node* node = recorded_node(snapshot, volume);
    // A node reports a volume only after it has been created or has arrived.
    const bool is_missing = volume.state == model::kVolumeReady && volume.stale_node_id.empty() &&
                            node != nullptr && node->modify_index > volume.modify_index &&
                            !offers_volume(*node, volume);
    return is_missing ? std::string(kVolumeUnavailable) : volume.state;
}

// The source of a move stops offering the volume before the target starts to, so a node that offers
// it has the current data.
const model::Node* node_of_moved_volume(
    const state::Snapshot& snapshot, const model::HostVolume& volume
) {
    const model::Node* recorded = recorded_node(snapshot, volume);
    if (!volume.stale_node_id.empty() ||
        (recorded != nullptr && recorded->status == model::NodeStatus::Ready &&
         offers_volume(*recorded, volume))) {
        return nullptr;
    }
    for (const model::Node& node : snapshot.nodes()) {
        if (&node == recorded || node.status != model::NodeStatus::Ready ||
            node.modify_index <= volume.modify_index || !offers_volume(node, volume)) {
            continue;
        }
        // The restore of a lost node's volume ends by deleting this record, and with it the data.
        for (const model::HostVolume& other : snapshot.host_volumes(volume.namespace_)) {
            if (recorded == nullptr && other.name == volume.name && other.id != volume.id) {
                return nullptr;
            }
        }
        return &node;
    }
    return nullptr;
}

std::string advice_for_unusable_volume(const state::Snapshot& snapshot, const model::Job& job) {
    for (const model::HostVolume& volume : snapshot.host_volumes(job.namespace_)) {
        if (const std::string advice =
                is_requested_by(job, volume.name) ? advice_for_volume(snapshot, volume) : "";
            !advice.empty()) {
            return fmt::format("The volume \"{}\" {}", volume.name, advice);
        }
    }
    return "";
}

}  // namespace nl::server
