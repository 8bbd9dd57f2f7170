#include "server/backups/backup_volumes.h"

#include "model/csi.h"
#include "model/host_volume.h"
#include "server/backups/backup_jobs.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

/// A shorter string is more likely a mistyped name than an ID prefix.
constexpr std::size_t kVolumeIdPrefixMin = 8;

void add_dynamic_volumes(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& typed,
    std::string_view node,
    bool by_prefix,
    std::vector<BackupVolume>& out
) {
    for (const model::HostVolume& volume : snapshot.host_volumes(ns)) {
        if (by_prefix ? !volume.id.starts_with(typed)
                      : volume.name != typed && volume.id != typed) {
            continue;
        }
        const auto id = Uuid::parse(volume.node_id);
        const model::Node* home = id ? snapshot.node(*id) : nullptr;
        if (volume.node_id.starts_with(node) || (home != nullptr && home->name == node)) {
            out.push_back({ns, "host", volume.name, volume.node_id, false, volume.id});
        }
    }
}

}  // namespace

bool names_node(std::string_view text, const model::Node& node) {
    return text.empty() || node.name == text || node.id.str().starts_with(text);
}

std::vector<BackupVolume> find_backup_volumes(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& typed,
    std::string_view type,
    std::string_view node
) {
    std::vector<BackupVolume> out;
    if (type != "host" && node.empty()) {
        if (const model::CSIVolume* volume = snapshot.csi_volume(ns, typed)) {
            out.push_back({ns, "csi", typed, "", false, fmt::format("{}", volume->create_time)});
        }
    }
    if (type == "csi") {
        return out;
    }
    add_dynamic_volumes(snapshot, ns, typed, node, false, out);
    for (const model::Node& one : snapshot.nodes()) {
        const auto at = one.host_volumes.find(typed);
        if (at != one.host_volumes.end() && at->second.id.empty() && names_node(node, one)) {
            out.push_back({ns, "host", typed, one.id.str(), true, one.id.str()});
        }
    }
    if (out.empty() && typed.size() >= kVolumeIdPrefixMin) {
        add_dynamic_volumes(snapshot, ns, typed, node, true, out);
    }
    return out;
}

std::string volume_label(const state::AllocView& alloc, const BackupVolume& volume) {
    for (const auto& [label, request] : alloc.group().volumes) {
        const std::string source = request.per_alloc
                                       ? fmt::format("{}[{}]", request.source, alloc.name_index())
                                       : request.source;
        if ((request.type == "csi") == (volume.type == "csi") && source == volume.name) {
            return label;
        }
    }
    return "";
}

std::vector<state::AllocView> volume_users(
    const state::Snapshot& snapshot, const BackupVolume& volume
) {
    std::vector<state::AllocView> out;
    const auto consider = [&](const state::AllocView& alloc) {
        if (!alloc.client_terminal() && !volume_label(alloc, volume).empty() &&
            !is_backup_job(alloc.job())) {
            out.push_back(alloc);
        }
    };
    if (const auto node = Uuid::parse(volume.node_id); node && volume.type == "host") {
        for (const state::AllocView alloc : snapshot.allocs_of_node(*node)) {
            consider(alloc);
        }
    } else if (const auto* csi = snapshot.csi_volume(volume.namespace_, volume.name)) {
        for (const model::CSIClaim& claim : csi->kept.claims) {
            if (const auto alloc = snapshot.alloc(claim.alloc_id)) {
                consider(*alloc);
            }
        }
    }
    return out;
}

std::vector<VolumeTask> volume_tasks(
    const state::Snapshot& snapshot, const BackupVolume& volume, const std::string& named
) {
    std::vector<VolumeTask> out;
    for (const state::AllocView& user : volume_users(snapshot, volume)) {
        if (user.namespace_() != volume.namespace_) {
            continue;
        }
        const std::string label = volume_label(user, volume);
        const auto states = user.task_states();
        for (const model::Task& one : user.group().tasks) {
            const auto state = states.find(one.name);
            const auto mount =
                std::ranges::find(one.volume_mounts, label, &model::VolumeMount::volume);
            const bool mounts = mount != one.volume_mounts.end();
            if (state == states.end() || state->second.state != "running" ||
                (named.empty() ? !mounts : one.name != named)) {
                continue;
            }
            const auto request = user.group().volumes.find(label);
            const bool writes = mounts && !mount->read_only && !one.lifecycle &&
                                request != user.group().volumes.end() && !request->second.read_only;
            out.insert(
                writes ? out.begin() : out.end(),
                VolumeTask{user, one.name, state->second.started_at, writes}
            );
        }
    }
    return out;
}

}  // namespace nl::server
