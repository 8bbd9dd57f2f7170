#include "server/volumes/claim_rules.h"

#include "base/check.h"
#include "model/allocation/instance_data.h"
#include "model/csi_use.h"
#include "state/queries/csi.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

using model::CSIClaimState;

std::string brief_id(const Uuid& id) {
    constexpr std::size_t kShown = 8;
    return id.str().substr(0, kShown);
}

bool has_ended(const state::AllocView& alloc, const model::Node* node, bool forced) {
    if (alloc.client_terminal() || !alloc.server_terminal()) {
        return alloc.client_terminal();
    }
    // The allocation should stop, but its node cannot confirm that.
    return node == nullptr || node->status == model::NodeStatus::Down ||
           (forced && node->status == model::NodeStatus::Disconnected);
}

std::string why_no_claim(
    const state::Snapshot& snapshot,
    const model::CSIVolume& volume,
    const model::CSIClaim& requested
) {
    if (const model::CSIClaim* other = model::conflicting_claim(volume.kept.claims, requested)) {
        return fmt::format(
            "held by allocation {} on node {}{}",
            brief_id(other->alloc_id),
            other->node_name,
            other->problem.empty() ? "" : ", which cannot release it: " + other->problem
        );
    }
    if (!volume.kept.closed_until.is_zero()) {
        return "the volume is being deleted";
    }
    const auto completed = completed_claim(snapshot, volume, requested);
    return completed ? "" : completed.error().message;
}

std::string detach_command(const model::CSIVolume& volume, const model::CSIClaim& claim) {
    return fmt::format("`nomad-lite volume detach {} {}`", volume.id, brief_id(claim.node_id));
}

std::string advice_if_off(
    const model::CSIVolume& volume, const model::CSIClaim& claim, bool has_user
) {
    const std::string detach = detach_command(volume, claim);
    return has_user ? fmt::format(
                          "If you know that the node is off: stop job \"{}\", {}, and run the job "
                          "again.",
                          claim.job_id,
                          detach
                      )
                    : fmt::format("If you know that the node is off, {} ends the wait.", detach);
}

ClaimDescription describe_claim_in_use(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, const model::CSIClaim& claim
) {
    if (!is_node_lost(snapshot, claim.node_id)) {
        return {"held", "", ""};
    }
    return {
        "held",
        fmt::format("waiting for node {} to return: the allocation may still run", claim.node_name),
        advice_if_off(volume, claim, true)
    };
}

}  // namespace

bool is_node_lost(const state::Snapshot& snapshot, const Uuid& node) {
    const model::Node* known = snapshot.node(node);
    return known == nullptr || known->status == model::NodeStatus::Down ||
           known->status == model::NodeStatus::Disconnected;
}

NextClaimStep next_step(const state::Snapshot& snapshot, const model::CSIClaim& claim) {
    if (claim.state == CSIClaimState::Detaching) {
        return {ClaimStep::Detach};
    }
    const auto alloc = snapshot.alloc(claim.alloc_id);
    const model::Node* node = snapshot.node(claim.node_id);
    if (claim.state == CSIClaimState::Attaching) {
        // Its node was never allowed to mount it.
        return {alloc && !alloc->terminal() ? ClaimStep::Attach : ClaimStep::Release};
    }
    const bool is_lost = is_node_lost(snapshot, claim.node_id);
    const bool has_user = alloc && !has_ended(*alloc, node, claim.forced);
    const Duration wait = alloc && is_lost ? model::lease_of(alloc->group()) : Duration{};
    if (wait.ns > 0 && (has_user || !claim.forced)) {
        const WallTime lost = node != nullptr ? WallTime{} + seconds(node->status_updated_at)
                                              : WallTime{alloc->modify_time()};
        return {ClaimStep::AwaitStop, lost + wait, wait, has_user};
    }
    if (has_user) {
        return {alloc->server_terminal() ? ClaimStep::Stopping : ClaimStep::InUse};
    }
    const bool gives_up = is_lost || (claim.forced && !claim.problem.empty());
    return {gives_up ? ClaimStep::Release : ClaimStep::AwaitUnmount};
}

model::CSIClaim requested_claim(
    const state::AllocView& alloc, const model::VolumeRequest& request
) {
    return {
        .alloc_id = alloc.id(),
        .job_id = alloc.job_id(),
        .node_id = alloc.node_id(),
        .node_name = alloc.node_name(),
        .read_only = request.read_only,
        .access_mode = request.access_mode,
        .attachment_mode = request.attachment_mode
    };
}

Result<model::CSIClaim> completed_claim(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, model::CSIClaim claim
) {
    const model::Node* node = snapshot.node(claim.node_id);
    const model::CSIInfo* plugin = nullptr;
    if (node != nullptr && node->csi_node_plugins.contains(volume.plugin_id)) {
        plugin = &node->csi_node_plugins.at(volume.plugin_id);
    }
    if (plugin == nullptr || !plugin->node_info) {
        return fail(
            ErrorCode::Unavailable, "CSI plugin {} is not running on this node", volume.plugin_id
        );
    }
    claim.external_node_id = plugin->node_info->id;
    if (state::needs_controller(snapshot, volume)) {
        const auto controllers = state::csi_controllers(snapshot, volume.plugin_id);
        if (controllers.empty()) {
            return fail(
                ErrorCode::Unavailable,
                "no healthy controllers for CSI plugin: {}",
                volume.plugin_id
            );
        }
        claim.attaches = controllers.front().can->supports_attach_detach;
    }
    claim.state = claim.attaches ? CSIClaimState::Attaching : CSIClaimState::Held;
    return claim;
}

protocol::CsiRequest claim_request(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, const model::CSIClaim& claim
) {
    Box<model::CSIMountOptions> of_job;
    if (const auto alloc = snapshot.alloc(claim.alloc_id)) {
        of_job = model::csi_requests(alloc->group(), alloc->name_index())[volume.id].mount_options;
    }
    return {
        .plugin_id = volume.plugin_id,
        .volume =
            {.id = volume.id,
             .external_id = volume.external_id,
             .namespace_ = volume.namespace_,
             .access_mode = claim.access_mode,
             .attachment_mode = claim.attachment_mode,
             .mount_options = model::csi_mount_options(volume, of_job),
             .context = volume.context,
             .requested_capabilities = {{claim.attachment_mode, claim.access_mode}}},
        .alloc_id = claim.alloc_id,
        .external_node_id = claim.external_node_id,
        .read_only = claim.read_only,
        .publish_context = claim.publish_context
    };
}

Result<protocol::CsiGrant> grant_of(
    const state::Snapshot& snapshot, const state::AllocView& alloc, const std::string& volume_id
) {
    const auto requests = model::csi_requests(alloc.group(), alloc.name_index());
    const auto request = requests.find(volume_id);
    if (request == requests.end()) {
        return fail(ErrorCode::PermissionDenied, "Permission denied");
    }
    const model::CSIVolume* volume = snapshot.csi_volume(alloc.namespace_(), volume_id);
    if (volume == nullptr) {
        return protocol::CsiGrant{.refused = true, .why = "volume not found"};
    }
    const model::CSIClaim* claim = model::claim_of(*volume, alloc.id());
    if (claim == nullptr) {
        return protocol::CsiGrant{
            .why = why_no_claim(snapshot, *volume, requested_claim(alloc, request->second))
        };
    }
    if (claim->state != CSIClaimState::Held) {
        return protocol::CsiGrant{.refused = claim->refused, .why = claim->problem};
    }
    protocol::CsiGrant grant{
        .claim = claim->create_index, .use = claim_request(snapshot, *volume, *claim)
    };
    for (const model::CSIClaim& one : volume->kept.claims) {
        if (one.node_id == claim->node_id && one.state == CSIClaimState::Held) {
            grant.holders.push_back(one.alloc_id);
        }
    }
    return grant;
}

ClaimDescription describe_csi_claim(
    const state::Snapshot& snapshot, const model::CSIVolume& volume, const model::CSIClaim& claim
) {
    const auto if_stuck = [&](std::string advice) {
        return claim.problem.empty() ? std::string() : std::move(advice);
    };
    const std::string look = fmt::format(
        "`nomad-lite plugin status {}` lists the plugin's allocations; check their logs for "
        "details",
        volume.plugin_id
    );
    const NextClaimStep next = next_step(snapshot, claim);
    switch (next.step) {
        case ClaimStep::InUse:
        case ClaimStep::Stopping:
            return describe_claim_in_use(snapshot, volume, claim);
        case ClaimStep::Attach:
            return {
                "attaching",
                claim.refused
                    ? "attaching failed permanently, so the allocation will fail"
                    : fmt::format("asking the controller to attach it to {}", claim.node_name),
                if_stuck(look + ".")
            };
        case ClaimStep::AwaitUnmount:
            return {
                "unmounting",
                fmt::format("waiting for node {} to unmount it", claim.node_name),
                if_stuck(fmt::format(
                    "{}. {} continues without unmounting, and may lose unwritten data.",
                    look,
                    detach_command(volume, claim)
                ))
            };
        case ClaimStep::AwaitStop:
            return {
                "lost",
                fmt::format(
                    "node {} is lost; waiting until {} for it to stop its tasks",
                    claim.node_name,
                    to_rfc3339(next.not_before)
                ),
                advice_if_off(volume, claim, next.may_return)
            };
        case ClaimStep::Release:
        case ClaimStep::Detach:
            return {
                "detaching",
                fmt::format("asking the controller to detach it from {}", claim.node_name),
                if_stuck(fmt::format(
                    "{}. If you detached the volume manually at the storage provider, run "
                    "`nomad-lite volume deregister -force {}` and register it again.",
                    look,
                    volume.id
                ))
            };
    }
    NL_UNREACHABLE();
}

}  // namespace nl::server
