#include "server/volumes/volume_location.h"

#include "server/verdicts/evidence.h"
#include "server/volumes/volume_users.h"
#include "state/queries/volume_claims.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace nl::server {
namespace {

constexpr std::string_view kVolumeUnavailable = "unavailable";
/// The oldest entries are dropped. Those nodes have long been removed.
constexpr std::size_t kSupersededNodesMax = 32;

std::string namespace_argument(const std::string& ns) {
    return ns == "default" ? "" : fmt::format("-namespace={} ", verdicts::quote_hint_argument(ns));
}

/// Returns the arguments that name the volume in a command.
std::string volume_arguments(const model::HostVolume& volume) {
    return namespace_argument(volume.namespace_) + verdicts::quote_hint_argument(volume.name);
}

std::string advice_for_absent_node(const model::Node* node, const model::HostVolume& volume) {
    if (node == nullptr) {
        return "is on a node that has left the cluster. If that machine is lost, restore the "
               "volume from its backup: " +
               restore_command(volume, "NODE");
    }
    return fmt::format(
        "is on node \"{}\", which is not ready. Bring that node back. If it is lost, restore its "
        "volumes from their backups: nomad-lite node remove -restore-to NODE {}",
        node->name,
        verdicts::quote_hint_argument(node->name)
    );
}

std::string advice_for_volume(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    const model::Node* node = node_with_id(snapshot, volume.node_id);
    if (const model::Node* actual = node_of_moved_volume(snapshot, volume)) {
        return fmt::format(
            "was found on node \"{}\". Record that: nomad-lite volume move {} {}",
            actual->name,
            volume_arguments(volume),
            verdicts::quote_hint_argument(actual->name)
        );
    }
    if (node == nullptr || node->status != model::NodeStatus::Ready) {
        return advice_for_absent_node(node, volume);
    }
    if (volume.state == model::kVolumeRestoring) {
        return "is being restored. If no restore job is running, start one: nomad-lite volume "
               "restore -replace " +
               volume_arguments(volume);
    }
    if (volume.state == model::kVolumeMoving || !volume.stale_node_id.empty()) {
        const model::Node* target =
            volume.move_node_id.empty() ? node : node_with_id(snapshot, volume.move_node_id);
        return target == nullptr
                   ? "was being moved to a node that has left the cluster. End the move: "
                     "nomad-lite volume move -cancel " +
                         volume_arguments(volume)
                   : fmt::format(
                         "is being moved, and the job starts when that is done. To follow or "
                         "continue the move: nomad-lite volume move {} {}",
                         volume_arguments(volume),
                         verdicts::quote_hint_argument(target->name)
                     );
    }
    if (shown_volume_state(snapshot, volume) == kVolumeUnavailable) {
        return fmt::format(
            "is missing on node \"{}\". Make its directory {} available, and restart that agent.",
            node->name,
            volume.host_path
        );
    }
    if (node->scheduling_eligibility != model::NodeEligibility::Eligible) {
        return fmt::format(
            "is on node \"{}\", which gets no allocations. Return that node to service, or move "
            "the volume: nomad-lite volume move {} NODE",
            node->name,
            volume_arguments(volume)
        );
    }
    return "";
}

/// Covers volumes that nodes offer without a record: static ones, and those that the servers have
/// lost track of. Sets `exists` if there is one.
std::string advice_for_offered_volume(
    const state::Snapshot& snapshot, const model::VolumeRequest& request, bool& exists
) {
    for (const model::Node& node : snapshot.nodes()) {
        for (const auto& [name, offered] : node.host_volumes) {
            if (!requests_host_volume(request, name)) {
                continue;
            }
            exists = true;
            if (node.status != model::NodeStatus::Ready ||
                node.scheduling_eligibility != model::NodeEligibility::Eligible) {
                return fmt::format(
                    "The volume \"{}\" is on node \"{}\". Make that node ready and eligible.",
                    name,
                    node.name
                );
            }
            if (unrecorded_volume(snapshot, node.id.str(), name) != nullptr) {
                return fmt::format(
                    "Node \"{}\" has an unregistered volume \"{}\". To use its data, run "
                    "nomad-lite volume register with id \"{}\", node_id \"{}\" and host_path "
                    "\"{}\".",
                    node.name,
                    name,
                    offered.id,
                    node.id,
                    offered.path
                );
            }
        }
    }
    return "";
}

std::string advice_for_request(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const model::VolumeRequest& request,
    bool& exists
) {
    for (const model::HostVolume& volume : snapshot.host_volumes(ns)) {
        if (!requests_host_volume(request, volume.name)) {
            continue;
        }
        exists = true;
        if (const std::string advice = advice_for_volume(snapshot, volume); !advice.empty()) {
            return fmt::format("The volume \"{}\" {}", volume.name, advice);
        }
    }
    return exists ? "" : advice_for_offered_volume(snapshot, request, exists);
}

}  // namespace

const model::Node* node_with_id(const state::Snapshot& snapshot, const std::string& id) {
    return snapshot.node(Uuid::parse(id).value_or(Uuid()));
}

bool offers_volume(const model::Node& node, const model::HostVolume& volume) {
    const auto offered = node.host_volumes.find(volume.name);
    return offered != node.host_volumes.end() && offered->second.id == volume.id;
}

bool is_superseded(const model::HostVolume& volume, const std::string& node_id) {
    return std::ranges::count(volume.superseded_node_ids, node_id) > 0;
}

void mark_superseded(model::HostVolume& volume, const std::string& node_id) {
    std::vector<std::string>& ids = volume.superseded_node_ids;
    std::erase(ids, node_id);
    ids.push_back(node_id);
    if (ids.size() > kSupersededNodesMax) {
        ids.erase(ids.begin());
    }
}

// The source of a move stops offering the volume before the target starts to, so a node that offers
// it has the current data, unless a restore has replaced that node or is still filling it.
bool has_rival_copy(const model::Node& node, const model::HostVolume& volume) {
    return node.status == model::NodeStatus::Ready && offers_volume(node, volume) &&
           !node.host_volumes.at(volume.name).restoring && node.id.str() != volume.node_id &&
           !is_superseded(volume, node.id.str());
}

std::string shown_volume_state(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    const model::Node* node = node_with_id(snapshot, volume.node_id);
    // A node reports a volume only after it has been created or has arrived.
    const bool is_missing = volume.state == model::kVolumeReady && volume.stale_node_id.empty() &&
                            node != nullptr && node->modify_index > volume.modify_index &&
                            !offers_volume(*node, volume);
    return is_missing ? std::string(kVolumeUnavailable) : volume.state;
}

const model::Node* node_of_moved_volume(
    const state::Snapshot& snapshot, const model::HostVolume& volume
) {
    const model::Node* recorded = node_with_id(snapshot, volume.node_id);
    if (!volume.stale_node_id.empty() ||
        (recorded != nullptr && recorded->status == model::NodeStatus::Ready &&
         offers_volume(*recorded, volume))) {
        return nullptr;
    }
    for (const model::Node& node : snapshot.nodes()) {
        if (node.modify_index > volume.modify_index && has_rival_copy(node, volume)) {
            return &node;
        }
    }
    return nullptr;
}

const model::ClientHostVolumeConfig* unrecorded_volume(
    const state::Snapshot& snapshot, const std::string& node_id, const std::string& name
) {
    const model::Node* node = node_with_id(snapshot, node_id);
    if (node == nullptr || !node->host_volumes.contains(name)) {
        return nullptr;
    }
    for (const model::HostVolume& volume : snapshot.host_volumes()) {
        if (volume.name == name && (volume.node_id == node_id || volume.move_node_id == node_id)) {
            return nullptr;
        }
    }
    const model::ClientHostVolumeConfig& offered = node->host_volumes.at(name);
    return offered.id.empty() ? nullptr : &offered;
}

std::string unrecorded_volume_warning(
    const std::string& node_name, const std::string& name, const std::string& path
) {
    return fmt::format(
        "node \"{}\" had an unregistered volume \"{}\". Its files remain in {}. They may be the "
        "only copy of its data, so check them before you remove them",
        node_name,
        name,
        path
    );
}

Result<void> check_movable_kind(const model::HostVolume& volume) {
    if (volume.state != model::kVolumeReady) {
        return fail(
            ErrorCode::InvalidArgument, "volume \"{}\" is {}, not ready", volume.name, volume.state
        );
    }
    if (!volume.plugin_id.empty() && volume.plugin_id != "mkdir") {
        // The plugin might provide the same storage on both nodes, and deleting the source would
        // then delete the only copy.
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" belongs to the plugin \"{}\": use `volume backup` and `volume restore`",
            volume.name,
            volume.plugin_id
        );
    }
    return {};
}

std::string restore_command(const model::HostVolume& volume, const std::string& node) {
    return fmt::format(
        "nomad-lite volume restore -to {} {}",
        verdicts::quote_hint_argument(node),
        volume_arguments(volume)
    );
}

std::string advice_for_unusable_volume(const state::Snapshot& snapshot, const model::Job& job) {
    bool has_requests = false;
    bool do_all_exist = true;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const auto& [label, request] : group.volumes) {
            if (request.type != "host") {
                continue;
            }
            bool exists = false;
            if (std::string advice = advice_for_request(snapshot, job.namespace_, request, exists);
                !advice.empty()) {
                return advice;
            }
            if (!exists && request.create) {
                // `volume create` would not take over the data of a Docker volume.
                return fmt::format(
                    "The volume \"{}\" does not exist. Run the job again, which creates it if a "
                    "node can run the group.",
                    request.source
                );
            }
            has_requests = true;
            // Some of an instance's volumes may be missing although others exist.
            do_all_exist = do_all_exist && exists && !request.per_alloc;
        }
    }
    return has_requests && do_all_exist
               ? "Its volumes exist. Check that they are on one node that the job may use, that "
                 "they offer the requested access mode, and that no other job writes to them."
               : "";
}

std::string advice_for_claim(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view group
) {
    const auto found = std::ranges::find(job.task_groups, group, &model::TaskGroup::name);
    if (found == job.task_groups.end()) {
        return "";
    }
    for (const state::ClaimedVolume& volume : state::claimed_volumes(snapshot, job, *found)) {
        const auto user = snapshot.alloc(Uuid::parse(volume.claim->alloc_id).value_or(Uuid()));
        const model::Node* node = snapshot.node(volume.node_id);
        if (!user || user->terminal() || node == nullptr || node->drain_strategy ||
            found->count <= 1) {
            return fmt::format(
                "Its data is in the volume \"{}\" on node \"{}\". Make that node available. To "
                "start on another node's volume of that name, whose data may differ: nomad-lite "
                "volume claim delete {}{}",
                volume.claim->volume_name,
                volume.node_name,
                namespace_argument(job.namespace_),
                volume.claim->id
            );
        }
    }
    return "";
}

std::string advice_for_full_volume_node(
    const state::Snapshot& snapshot, const model::Job& job, std::string_view group
) {
    const auto found = std::ranges::find(job.task_groups, group, &model::TaskGroup::name);
    if (found == job.task_groups.end()) {
        return "";
    }
    for (const auto& [label, request] : found->volumes) {
        std::vector<const model::HostVolume*> volumes;
        for (const model::HostVolume& volume : snapshot.host_volumes(job.namespace_)) {
            if (request.type == "host" && requests_host_volume(request, volume.name)) {
                volumes.push_back(&volume);
            }
        }
        const model::Node* node = volumes.size() == 1 && check_movable_kind(*volumes[0])
                                      ? node_with_id(snapshot, volumes[0]->node_id)
                                      : nullptr;
        if (node != nullptr) {
            return fmt::format(
                "The volume \"{}\" ties it to node \"{}\". Request less, stop another job there, "
                "or move the volume (add a node if no other has room): nomad-lite volume move {} "
                "NODE",
                volumes[0]->name,
                node->name,
                volume_arguments(*volumes[0])
            );
        }
    }
    return "";
}

}  // namespace nl::server
