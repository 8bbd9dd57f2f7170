#include "drivers/csi/csi_messages.h"

#include "base/error_reason.h"
#include "csi.pb.h"
#include "model/csi_use.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

namespace csi = csi_api;
using protocol::CsiAnswer;
using protocol::CsiMethod;
using protocol::CsiRequest;
using CsiMessage = google::protobuf::MessageLite;
using CsiStringMap = google::protobuf::Map<std::string, std::string>;

/// Ordered by protobuf enum value, starting at 1.
constexpr std::array<std::string_view, 7> kCsiAccessModes{
    "single-node-writer",
    "single-node-reader-only",
    "multi-node-reader-only",
    "multi-node-single-writer",
    "multi-node-multi-writer",
    "single-node-single-writer",
    "single-node-multi-writer"
};

/// `method` is "Service/Name".
Result<void> csi_call(
    const CsiExchange& exchange, std::string_view method, const CsiMessage& in, CsiMessage& out
) {
    const std::string_view name = method.substr(method.find('/') + 1);
    const auto response = exchange(fmt::format("/csi.v1.{}", method), in.SerializeAsString());
    if (!response) {
        const Error& error = response.error();
        return fail(error.code, "{}: {} ({})", name, error.message, to_string(error.code));
    }
    if (!out.ParseFromString(*response)) {
        return fail(ErrorCode::Corruption, "{}: cannot parse the plugin's response", name);
    }
    return {};
}

Result<CsiAnswer> csi_do(
    const CsiExchange& exchange, std::string_view method, const CsiMessage& in
) {
    csi::Empty out;
    NL_TRY_VOID(csi_call(exchange, method, in, out));
    return CsiAnswer{};
}

Result<CsiAnswer> csi_undo(
    const CsiExchange& exchange, std::string_view method, const CsiMessage& in
) {
    auto response = csi_do(exchange, method, in);
    return !response && response.error().code == ErrorCode::NotFound ? CsiAnswer{} : response;
}

void put_string_map(CsiStringMap* to, const StringMap& from) {
    for (const auto& [key, value] : from) {
        (*to)[key] = value;
    }
}

StringMap texts_of(const CsiStringMap& from) {
    StringMap out;
    for (const auto& entry : from) {
        out[entry.first] = entry.second;
    }
    return out;
}

void put_capability(
    csi::VolumeCapability* to, const model::CSIVolume& volume, const model::CSIVolumeCapability& use
) {
    const auto* mode = std::ranges::find(kCsiAccessModes, use.access_mode);
    to->mutable_access_mode()->set_mode(
        mode == kCsiAccessModes.end() ? 0 : static_cast<int>(mode - kCsiAccessModes.begin()) + 1
    );
    if (use.attachment_mode == model::kCsiBlockDevice) {
        to->mutable_block();
        return;
    }
    const model::CSIMountOptions options = model::csi_mount_options(volume, {});
    to->mutable_mount()->set_fs_type(options.fs_type);
    for (const std::string& flag : options.mount_flags) {
        to->mutable_mount()->add_mount_flags(flag);
    }
}

/// Sets the capability that this call uses, which is the first one requested.
void put_use(csi::VolumeCapability* to, const model::CSIVolume& volume) {
    if (!volume.requested_capabilities.empty()) {
        put_capability(to, volume, volume.requested_capabilities.front());
    }
}

void put_range(csi::CapacityRange* to, const model::CSIVolume& volume) {
    to->set_required_bytes(volume.requested_capacity_min);
    to->set_limit_bytes(volume.requested_capacity_max);
}

Result<CsiAnswer> csi_create(const model::CSIVolume& volume, const CsiExchange& exchange) {
    csi::CreateVolumeRequest in;
    in.set_name(volume.name);
    if (volume.requested_capacity_min > 0 || volume.requested_capacity_max > 0) {
        put_range(in.mutable_capacity_range(), volume);
    }
    for (const model::CSIVolumeCapability& use : volume.requested_capabilities) {
        put_capability(in.add_volume_capabilities(), volume, use);
    }
    put_string_map(in.mutable_parameters(), volume.parameters);
    put_string_map(in.mutable_secrets(), volume.secrets);
    if (!volume.snapshot_id.empty()) {
        in.mutable_volume_content_source()->mutable_snapshot()->set_id(volume.snapshot_id);
    } else if (!volume.clone_id.empty()) {
        in.mutable_volume_content_source()->mutable_volume()->set_id(volume.clone_id);
    }
    // Plugins without topology support may reject this field even if it is empty.
    if (volume.requested_topologies) {
        for (const model::CSITopology& one : volume.requested_topologies->required) {
            put_string_map(
                in.mutable_accessibility_requirements()->add_requisite()->mutable_segments(),
                one.segments
            );
        }
        for (const model::CSITopology& one : volume.requested_topologies->preferred) {
            put_string_map(
                in.mutable_accessibility_requirements()->add_preferred()->mutable_segments(),
                one.segments
            );
        }
    }
    csi::VolumeAnswer out;
    NL_TRY_VOID(csi_call(exchange, "Controller/CreateVolume", in, out));
    if (out.volume().volume_id().empty()) {
        return fail(ErrorCode::Corruption, "CreateVolume: the plugin's response has no volume ID");
    }
    CsiAnswer response{
        .external_id = out.volume().volume_id(),
        .capacity = out.volume().capacity_bytes(),
        .context = texts_of(out.volume().volume_context())
    };
    for (const csi::Topology& one : out.volume().accessible_topology()) {
        response.topologies.push_back({texts_of(one.segments())});
    }
    return response;
}

Result<CsiAnswer> csi_validate(const model::CSIVolume& volume, const CsiExchange& exchange) {
    csi::ValidateRequest in;
    in.set_volume_id(volume.external_id);
    put_string_map(in.mutable_volume_context(), volume.context);
    put_string_map(in.mutable_parameters(), volume.parameters);
    put_string_map(in.mutable_secrets(), volume.secrets);
    for (const model::CSIVolumeCapability& use : volume.requested_capabilities) {
        put_capability(in.add_volume_capabilities(), volume, use);
    }
    csi::ValidateResponse out;
    NL_TRY_VOID(csi_call(exchange, "Controller/ValidateVolumeCapabilities", in, out));
    // An empty confirmation is not a rejection.
    const auto& confirmed = out.confirmed().volume_capabilities();
    for (int i = 0; i < in.volume_capabilities_size() && !confirmed.empty(); ++i) {
        const csi::VolumeCapability& requested = in.volume_capabilities(i);
        const auto fits = [&](const csi::VolumeCapability& one) {
            return one.access_mode().mode() == requested.access_mode().mode() &&
                   one.has_block() == requested.has_block();
        };
        if (std::none_of(confirmed.begin(), confirmed.end(), fits)) {
            const auto& use = volume.requested_capabilities[static_cast<std::size_t>(i)];
            return fail(
                ErrorCode::InvalidArgument,
                "volume capability validation failed: the plugin does not confirm {} with {}. {}",
                use.access_mode,
                use.attachment_mode,
                out.message()
            );
        }
    }
    return CsiAnswer{};
}

Result<CsiAnswer> csi_attach(const CsiRequest& request, const CsiExchange& exchange) {
    csi::ControllerPublishRequest in;
    in.set_volume_id(request.volume.external_id);
    in.set_node_id(request.external_node_id);
    put_use(in.mutable_volume_capability(), request.volume);
    in.set_readonly(request.read_only);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    put_string_map(in.mutable_volume_context(), request.volume.context);
    csi::ControllerPublishResponse out;
    NL_TRY_VOID(csi_call(exchange, "Controller/ControllerPublishVolume", in, out));
    return CsiAnswer{.context = texts_of(out.publish_context())};
}

Result<CsiAnswer> csi_detach(const CsiRequest& request, const CsiExchange& exchange) {
    if (request.external_node_id.empty()) {
        // The plugin would interpret an empty ID as all nodes.
        return fail(ErrorCode::InvalidArgument, "missing external node ID");
    }
    csi::ControllerUnpublishRequest in;
    in.set_volume_id(request.volume.external_id);
    in.set_node_id(request.external_node_id);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    return csi_undo(exchange, "Controller/ControllerUnpublishVolume", in);
}

Result<CsiAnswer> csi_expand(const model::CSIVolume& volume, const CsiExchange& exchange) {
    csi::ControllerExpandRequest in;
    in.set_volume_id(volume.external_id);
    put_range(in.mutable_capacity_range(), volume);
    put_string_map(in.mutable_secrets(), volume.secrets);
    put_use(in.mutable_volume_capability(), volume);
    csi::ControllerExpandResponse out;
    NL_TRY_VOID(csi_call(exchange, "Controller/ControllerExpandVolume", in, out));
    return CsiAnswer{
        .capacity = out.capacity_bytes(), .node_expansion_required = out.node_expansion_required()
    };
}

csi::DeleteRequest deletion_of(const std::string& id, const CsiRequest& request) {
    csi::DeleteRequest in;
    in.set_id(id);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    return in;
}

csi::ListRequest page_of(const CsiRequest& request) {
    csi::ListRequest in;
    in.set_max_entries(static_cast<int>(
        std::clamp<std::int64_t>(request.max_entries, 0, std::numeric_limits<int>::max())
    ));
    in.set_starting_token(request.starting_token);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    return in;
}

Result<CsiAnswer> csi_list_volumes(const CsiRequest& request, const CsiExchange& exchange) {
    csi::ListVolumesResponse out;
    NL_TRY_VOID(csi_call(exchange, "Controller/ListVolumes", page_of(request), out));
    CsiAnswer response{.next_token = out.next_token()};
    for (const csi::VolumeAnswer& entry : out.entries()) {
        const auto& nodes = entry.status().published_node_ids();
        response.volumes.push_back(
            {.external_id = entry.volume().volume_id(),
             .capacity_bytes = entry.volume().capacity_bytes(),
             .volume_context = texts_of(entry.volume().volume_context()),
             .clone_id = entry.volume().content_source().volume().id(),
             .snapshot_id = entry.volume().content_source().snapshot().id(),
             .published_external_node_ids = {nodes.begin(), nodes.end()},
             .is_abnormal = entry.status().volume_condition().abnormal(),
             .status = entry.status().volume_condition().message()}
        );
    }
    return response;
}

model::CSISnapshot snapshot_of(const csi::Snapshot& from) {
    return {
        .id = from.snapshot_id(),
        .external_source_volume_id = from.source_volume_id(),
        .size_bytes = from.size_bytes(),
        .create_time = from.creation_time().seconds(),
        .is_ready = from.ready_to_use()
    };
}

Result<CsiAnswer> csi_snapshot(const CsiRequest& request, const CsiExchange& exchange) {
    csi::CreateSnapshotRequest in;
    in.set_source_volume_id(request.volume.external_id);
    in.set_name(request.snapshot.name);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    put_string_map(in.mutable_parameters(), request.snapshot.parameters);
    csi::SnapshotAnswer out;
    NL_TRY_VOID(csi_call(exchange, "Controller/CreateSnapshot", in, out));
    return CsiAnswer{.snapshots = {snapshot_of(out.snapshot())}};
}

Result<CsiAnswer> csi_list_snapshots(const CsiRequest& request, const CsiExchange& exchange) {
    csi::ListSnapshotsResponse out;
    NL_TRY_VOID(csi_call(exchange, "Controller/ListSnapshots", page_of(request), out));
    CsiAnswer response{.next_token = out.next_token()};
    for (const csi::SnapshotAnswer& entry : out.entries()) {
        response.snapshots.push_back(snapshot_of(entry.snapshot()));
    }
    return response;
}

csi::NodeStageRequest staging_of(const CsiRequest& request) {
    csi::NodeStageRequest in;
    in.set_volume_id(request.volume.external_id);
    put_string_map(in.mutable_publish_context(), request.publish_context);
    in.set_staging_target_path(request.staging_path);
    put_use(in.mutable_volume_capability(), request.volume);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    put_string_map(in.mutable_volume_context(), request.volume.context);
    return in;
}

csi::NodePublishRequest publishing_of(const CsiRequest& request) {
    csi::NodePublishRequest in;
    in.set_volume_id(request.volume.external_id);
    put_string_map(in.mutable_publish_context(), request.publish_context);
    in.set_staging_target_path(request.staging_path);
    in.set_target_path(request.target_path);
    put_use(in.mutable_volume_capability(), request.volume);
    in.set_readonly(request.read_only);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    put_string_map(in.mutable_volume_context(), request.volume.context);
    return in;
}

csi::NodeUndoRequest undoing_of(const CsiRequest& request, const std::string& path) {
    csi::NodeUndoRequest in;
    in.set_volume_id(request.volume.external_id);
    in.set_path(path);
    return in;
}

csi::NodeExpandRequest node_expansion_of(const CsiRequest& request) {
    csi::NodeExpandRequest in;
    in.set_volume_id(request.volume.external_id);
    in.set_volume_path(request.target_path);
    put_range(in.mutable_capacity_range(), request.volume);
    in.set_staging_target_path(request.staging_path);
    put_use(in.mutable_volume_capability(), request.volume);
    put_string_map(in.mutable_secrets(), request.volume.secrets);
    return in;
}

Result<std::set<int>> capabilities_of(const CsiExchange& exchange, std::string_view method) {
    csi::Capabilities out;
    NL_TRY_VOID(csi_call(exchange, method, csi::Empty(), out));
    std::set<int> numbers;
    for (const auto& one : out.capabilities()) {
        numbers.insert(one.kind().type());
    }
    return numbers;
}

Result<model::CSIControllerInfo> describe_controller(const CsiExchange& exchange) {
    NL_TRY(const auto can, capabilities_of(exchange, "Controller/ControllerGetCapabilities"));
    // The numbers of ControllerServiceCapability.RPC.Type.
    return model::CSIControllerInfo{
        .supports_create_delete = can.contains(1),
        .supports_attach_detach = can.contains(2),
        .supports_list_volumes = can.contains(3),
        .supports_get_capacity = can.contains(4),
        .supports_create_delete_snapshot = can.contains(5),
        .supports_list_snapshots = can.contains(6),
        .supports_clone = can.contains(7),
        .supports_read_only_attach = can.contains(8),
        .supports_expand = can.contains(9),
        .supports_list_volumes_attached_nodes = can.contains(10),
        .supports_condition = can.contains(11),
        .supports_get = can.contains(12)
    };
}

Result<model::CSINodeInfo> describe_node(const CsiExchange& exchange) {
    csi::NodeInfo reported;
    NL_TRY_VOID(csi_call(exchange, "Node/NodeGetInfo", csi::Empty(), reported));
    if (reported.node_id().empty()) {
        return fail(ErrorCode::Corruption, "NodeGetInfo: the plugin's response has no node ID");
    }
    NL_TRY(const auto can, capabilities_of(exchange, "Node/NodeGetCapabilities"));
    // The numbers of NodeServiceCapability.RPC.Type.
    model::CSINodeInfo info{
        .id = reported.node_id(),
        .max_volumes = reported.max_volumes_per_node() > 0
                           ? reported.max_volumes_per_node()
                           : std::numeric_limits<std::int64_t>::max(),
        .requires_node_stage_volume = can.contains(1),
        .supports_stats = can.contains(2),
        .supports_expand = can.contains(3),
        .supports_condition = can.contains(4)
    };
    if (reported.has_accessible_topology()) {
        info.accessible_topology.ensure().segments =
            texts_of(reported.accessible_topology().segments());
    }
    return info;
}

}  // namespace

Result<CsiAnswer> call_plugin(const CsiRequest& request, const CsiExchange& exchange) {
    const model::CSIVolume& volume = request.volume;
    switch (request.method) {
        case CsiMethod::CreateVolume:
            return csi_create(volume, exchange);
        case CsiMethod::DeleteVolume:
            return csi_undo(
                exchange, "Controller/DeleteVolume", deletion_of(volume.external_id, request)
            );
        case CsiMethod::ValidateVolumeCapabilities:
            return csi_validate(volume, exchange);
        case CsiMethod::ControllerPublishVolume:
            return csi_attach(request, exchange);
        case CsiMethod::ControllerUnpublishVolume:
            return csi_detach(request, exchange);
        case CsiMethod::ControllerExpandVolume:
            return csi_expand(volume, exchange);
        case CsiMethod::ListVolumes:
            return csi_list_volumes(request, exchange);
        case CsiMethod::CreateSnapshot:
            return csi_snapshot(request, exchange);
        case CsiMethod::DeleteSnapshot:
            return csi_do(
                exchange, "Controller/DeleteSnapshot", deletion_of(request.snapshot.id, request)
            );
        case CsiMethod::ListSnapshots:
            return csi_list_snapshots(request, exchange);
        case CsiMethod::NodeStageVolume:
            return csi_do(exchange, "Node/NodeStageVolume", staging_of(request));
        case CsiMethod::NodePublishVolume:
            return csi_do(exchange, "Node/NodePublishVolume", publishing_of(request));
        case CsiMethod::NodeUnpublishVolume:
            return csi_undo(
                exchange, "Node/NodeUnpublishVolume", undoing_of(request, request.target_path)
            );
        case CsiMethod::NodeUnstageVolume:
            return csi_undo(
                exchange, "Node/NodeUnstageVolume", undoing_of(request, request.staging_path)
            );
        case CsiMethod::NodeExpandVolume:
            return csi_do(exchange, "Node/NodeExpandVolume", node_expansion_of(request));
        case CsiMethod::AwaitUnmounted:
            break;
    }
    return fail(
        ErrorReason::Unsupported,
        ErrorCode::Unimplemented,
        "this node does not support the requested CSI operation"
    );
}

Result<model::CSIInfo> probe_plugin(const client::ProbePlugin& probe, const CsiExchange& exchange) {
    csi::ProbeResponse state;
    NL_TRY_VOID(csi_call(exchange, "Identity/Probe", csi::Empty(), state));
    if (state.has_ready() && !state.ready().value()) {
        return fail(ErrorCode::Unavailable, "the plugin reports that it is not ready");
    }
    model::CSIInfo info;
    if (!probe.controller && !probe.node) {
        return info;
    }
    csi::PluginInfo who;
    NL_TRY_VOID(csi_call(exchange, "Identity/GetPluginInfo", csi::Empty(), who));
    NL_TRY(const auto can, capabilities_of(exchange, "Identity/GetPluginCapabilities"));
    info.provider = who.name();
    info.provider_version = who.vendor_version();
    // The numbers of PluginCapability.Service.Type.
    info.requires_controller_plugin = can.contains(1);
    info.requires_topologies = can.contains(2);
    if (probe.controller && info.requires_controller_plugin) {
        NL_TRY(info.controller_info, describe_controller(exchange));
    } else if (probe.controller) {
        // Not all plugins announce their controller, and not every monolith has one.
        info.controller_info = describe_controller(exchange).value_or(model::CSIControllerInfo{});
    }
    if (probe.node) {
        NL_TRY(info.node_info, describe_node(exchange));
    }
    return info;
}

}  // namespace nl::drivers
