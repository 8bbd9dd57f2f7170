#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/operations/operation_handlers.h"
#include "api/operations/operation_record.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "server/volumes/volume_location.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr std::size_t kRestoredVolumesMax = 500;
constexpr std::size_t kRestoredBackupIdCharsMax = 64;

Result<void> check_restore_target(const model::Node& node) {
    const auto driver = node.drivers.find(model::kBackupDriver);
    std::string problem;
    if (node.status != model::NodeStatus::Ready ||
        node.scheduling_eligibility != model::NodeEligibility::Eligible) {
        problem = "must be ready and eligible to receive volumes";
    } else if (driver == node.drivers.end()) {
        problem = "cannot restore volumes: install restic there";
    } else if (!driver->second.healthy) {
        problem = "cannot restore volumes: " + driver->second.health_description;
    } else {
        return {};
    }
    return fail(ErrorCode::InvalidArgument, "the node \"{}\" {}", node.name, problem);
}

/// Returns the volumes that the body names by their IDs, in any namespace.
Result<std::vector<const model::HostVolume*>> volumes_to_restore(
    const Value& body, const Context& context
) {
    using policy::Capability;
    const std::vector<std::string> ids = text_list_member(body, "VolumeIDs");
    if (ids.empty() || ids.size() > kRestoredVolumesMax) {
        return fail(
            ErrorCode::InvalidArgument, "VolumeIDs must list 1 to {} volumes", kRestoredVolumesMax
        );
    }
    std::vector<const model::HostVolume*> out;
    for (const model::HostVolume& volume : context.state.host_volumes()) {
        const std::string& ns = volume.namespace_;
        if (std::ranges::count(ids, volume.id) == 0 ||
            !may(context, ns, Capability::HostVolumeRead)) {
            continue;
        }
        for (const Capability needed :
             {Capability::HostVolumeCreate, Capability::HostVolumeDelete, Capability::SubmitJob}) {
            if (!may(context, ns, needed)) {
                return std::unexpected(missing_capability(policy::bit(needed), ns));
            }
        }
        if (!caller_of(context).acl->allows_host_volume(
                volume.name, policy::HostVolumeMount::ReadWrite
            )) {
            return fail(
                ErrorCode::PermissionDenied,
                "{}. This request requires a policy with host_volume \"{}\" {{ policy = \"write\" "
                "}}",
                kPermissionDenied,
                volume.name
            );
        }
        out.push_back(&volume);
    }
    if (out.size() != ids.size()) {
        return fail(ErrorCode::NotFound, "volume not found");
    }
    return out;
}

Result<void> check_volume_is_lost(const model::HostVolume& volume, const Context& context) {
    const model::Node* node = node_by_id(context, volume.node_id);
    if (node == nullptr) {
        return {};
    }
    if (node->status != model::NodeStatus::Down) {
        return fail(
            ErrorCode::InvalidArgument,
            "the node \"{}\" of volume \"{}\" is {}: use `volume move`, or `node remove "
            "-restore-to` if that machine is lost",
            node->name,
            volume.name,
            model::to_string(node->status)
        );
    }
    return {};
}

}  // namespace

Result<void> check_volume_restores(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    const Context& context
) {
    NL_TRY_VOID(check_restore_target(target));
    for (const model::HostVolume* volume : volumes) {
        const model::Node* home = node_by_id(context, volume->node_id);
        const model::Node* source = node_by_id(context, volume->stale_node_id);
        if (home != nullptr && source != nullptr && source->status == model::NodeStatus::Ready &&
            volume->state == model::kVolumeReady && !server::offers_volume(*home, *volume) &&
            !server::is_superseded(*volume, volume->stale_node_id)) {
            NL_TRY(const server::OperationList list, stored_operations(context));
            const model::Operation* move = list.last_of_volume(volume->id);
            if (move != nullptr && server::is_running(*move) &&
                move->target_id == volume->node_id) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "node \"{}\" still has the current data of \"{}\": go back to it with `{}`",
                    source->name,
                    volume->name,
                    server::cancel_command(*move)
                );
            }
        }
        model::HostVolume restored = *volume;
        restored.node_id = target.id.str();
        restored.node_pool.clear();
        restored.constraints.clear();
        restored.plugin_id = volume->plugin_id.empty() ? "mkdir" : volume->plugin_id;
        if (const auto fits = choose_volume_node(context, restored, false); !fits) {
            return fail(ErrorCode::InvalidArgument, "{}", fits.error().message);
        }
    }
    return {};
}

Outcome start_volume_restore(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const Value body, body_object(request));
    NL_TRY(const auto volumes, volumes_to_restore(body, context));
    const model::Node* target = node_by_id(context, text_member(body, "NodeID"));
    if (target == nullptr) {
        return fail(ErrorCode::InvalidArgument, "NodeID must be the full ID of a node");
    }
    NL_TRY(const server::OperationList list, stored_operations(context));
    if (const model::Operation* last = list.last_of_volume(volumes.front()->id);
        last != nullptr && server::is_running(*last) && last->type == model::kRestoreOperation &&
        last->target_id == target->id.str()) {
        return respond_with_operation(last->id)(context);
    }
    NL_TRY(
        model::Operation restore,
        new_operation(model::kRestoreOperation, model::operation_phase::kChecking, target, context)
    );
    restore.source.backup_id = text_member(body, "BackupID");
    restore.source.target_time = int_member(body, "TargetTime").value_or(0);
    restore.source.as_is = bool_member(body, "AsIs");
    restore.source.force = bool_member(body, "Force");
    restore.recorded_backups = bool_member(body, "RecordedBackups");
    restore.skip_missing = bool_member(body, "SkipMissing");
    if (restore.source.backup_id.size() > kRestoredBackupIdCharsMax ||
        restore.source.target_time < 0 || restore.source.target_time > context.wall.unix_ns) {
        return text_response(
            400, "BackupID must have 8 hexadecimal digits, and TargetTime must be in the past"
        );
    }
    for (const model::HostVolume* volume : volumes) {
        NL_TRY_VOID(check_volume_is_lost(*volume, context));
        restore.volumes.push_back({.original = *volume});
    }
    NL_TRY_VOID(check_volume_restores(volumes, *target, context));
    return add_operation(restore, context, respond_with_operation(restore.id));
}

}  // namespace nl::api
