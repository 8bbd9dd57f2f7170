#include "api/backups/volume_deletion.h"

#include "api/backups/backup_schedules.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/host_volumes.h"
#include "api/volumes/volume_nodes.h"
#include "api/volumes/volume_users.h"
#include "state/commands/records.h"

namespace nl::api {

Outcome delete_host_volume(
    const model::HostVolume& volume,
    bool force,
    const Context& context,
    const std::function<Outcome(const Context&, Index)>& next
) {
    commands::HostVolumeDelete command;
    command.names = {{volume.namespace_, volume.id}};
    const auto response = [deleted = volume, next](const Context& now, const Applied& applied) {
        const NextVolumeStep respond = [index = applied.index, next](const Context& c) {
            return next(c, index);
        };
        // A job that had claimed the volume may now use another volume with the same name.
        const NextVolumeStep evaluate = [deleted, respond](const Context& c) {
            return evaluate_volume_users(deleted.namespace_, deleted.name, c, respond);
        };
        return remove_backup_schedule(deleted, now, evaluate);
    };
    const auto node = Uuid::parse(volume.node_id);
    if (!node || context.state.node(*node) == nullptr) {
        return propose(command, context, response);
    }
    return ask_node(
        host_volume_delete_call(volume, *node),
        [command, response, force](const Context& now, const NodeAnswered& reply) -> Outcome {
            if (!reply.items && !force) {
                return text_response(
                    500, fmt::format("could not delete volume: {}", reply.items.error().message)
                );
            }
            return propose(command, now, response);
        }
    );
}

}  // namespace nl::api
