// The routes of moves, restores and removals, which Nomad does not have.
#include "api/handling/access.h"
#include "api/handling/reading.h"
#include "api/operations/operation_handlers.h"
#include "api/operations/operation_record.h"
#include "api/status.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

Result<Look> list_operations(const Context& c, const Query&) {
    NL_TRY(server::OperationList list, stored_operations(c));
    std::erase_if(list.operations, [&](const model::Operation& operation) {
        return !may_see_operation(c, operation);
    });
    return Look{
        json_response(wire::to_json(list.operations)), operations_index(c), {watch_operations()}, {}
    };
}

Result<Look> get_operation(const Context& c, const Query& query) {
    NL_TRY(const server::OperationList list, stored_operations(c));
    const model::Operation* operation = list.find(query.id);
    if (operation == nullptr || !may_see_operation(c, *operation)) {
        return fail(ErrorCode::NotFound, "operation not found");
    }
    return Look{
        json_response(wire::to_json(*operation)), operations_index(c), {watch_operations()}, {}
    };
}

Outcome cancel_operation(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const server::OperationList list, stored_operations(context));
    const model::Operation* operation = list.find(path[0]);
    if (operation == nullptr || !may_see_operation(context, *operation)) {
        return fail(ErrorCode::NotFound, "operation not found");
    }
    for (const model::OperationVolume& volume : operation->volumes) {
        const policy::CapabilitySet needed = policy::bit(policy::Capability::HostVolumeDelete);
        if (!may(context, volume.original.namespace_, needed)) {
            return denied(needed, volume.original.namespace_);
        }
    }
    const auto cancel = [](model::Operation& stored) {
        stored.cancel_requested = stored.cancel_requested || server::is_running(stored);
    };
    return change_operation(path[0], context, cancel, respond_with_operation(path[0]));
}

constexpr std::string_view kMayMoveVolumes = "ns:host-volume-create&ns:host-volume-delete";

constexpr Route kOperationRoutes[] = {
    {{kGet, "/v1/operations", Where::Server, "some-ns:host-volume-read", ""},
     "List the running and the latest moves, restores and removals.",
     reads<list_operations>},
    {{kPut, "/v1/operations/move", Where::Leader, kMayMoveVolumes, ""},
     "Start or cancel the move of a host volume to another node.",
     start_volume_move,
     {.body = "{VolumeID:string NodeID:string Force:boolean Cancel:boolean}"}},
    {{kPut, "/v1/operations/restore", Where::Leader, "some-ns:host-volume-create", ""},
     "Start restoring the host volumes of lost nodes on another node.",
     start_volume_restore,
     {.body = "{VolumeIDs:[]string NodeID:string BackupID:string TargetTime:integer AsIs:boolean "
              "Force:boolean RecordedBackups:boolean SkipMissing:boolean}"}},
    {{kPut, "/v1/operations/remove", Where::Leader, "management", ""},
     "Start removing a machine from the cluster.",
     start_machine_removal,
     {.body = "{NodeID:string ServerID:string MoveTo:string RestoreTo:string Force:boolean "
              "Lost:boolean Deadline:integer DryRun:boolean}"}},
    {{kGet, "/v1/operation/{id}", Where::Server, "some-ns:host-volume-read", ""},
     "Read the progress of a move, restore or removal.",
     reads<get_operation>},
    {{kDelete, "/v1/operation/{id}", Where::Leader, "some-ns:host-volume-delete", ""},
     "Cancel a move, restore or removal.",
     cancel_operation},
    {{kPut, "/v1/volume/host/{id}/move", Where::Leader, kMayMoveVolumes, ""},
     "Start or continue moving a host volume to another node.",
     advance_volume_move,
     {.body = "{NodeID:string Until:string Force:boolean}"}},
    {{kDelete, "/v1/volume/host/{id}/move", Where::Leader, kMayMoveVolumes, "until"},
     "Cancel the move of a host volume.",
     cancel_volume_move},
};

}  // namespace

std::span<const Route> operation_routes() {
    return kOperationRoutes;
}

}  // namespace nl::api
