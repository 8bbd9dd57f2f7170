#include "api/host_volumes/volume_moves.h"

#include "api/backups/backup_schedules.h"
#include "api/backups/backup_status.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "model/volume_backup.h"
#include "sched/feasible/docker_volume_nodes.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"
#include "state/commands/records.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::api {
namespace {

/// The groups whose placement on the target is checked before a move starts.
constexpr std::size_t kMoveTrialsMax = 16;

Result<void> check_movable(
    const model::HostVolume& volume, const model::Node& target, const Context& context
) {
    NL_TRY_VOID(server::check_movable_kind(volume));
    const model::Node* source = node_by_id(context, volume.node_id);
    if (source == nullptr || source->status != model::NodeStatus::Ready) {
        return fail(
            ErrorCode::InvalidArgument,
            "node \"{}\" is not ready. If it is lost, restore the volume's backup with `{}`",
            source == nullptr ? volume.node_id : source->name,
            server::restore_command(volume, target.name)
        );
    }
    model::HostVolume moved = volume;
    moved.node_id = target.id.str();
    moved.node_pool.clear();
    moved.plugin_id = "mkdir";
    if (const auto fits = choose_volume_node(context, moved, false); !fits) {
        return fail(ErrorCode::InvalidArgument, "{}", fits.error().message);
    }
    return {};
}

/// Returns true if the move has yet to start. The others were checked when they did.
Result<bool> needs_move_check(
    const model::HostVolume& volume, const model::Node& target, const Context& context
) {
    if (!volume.move_node_id.empty() && volume.move_node_id != target.id.str()) {
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" is being moved to node {}: finish that move, or cancel it with -cancel",
            volume.name,
            volume.move_node_id
        );
    }
    return volume.move_node_id.empty() && volume.node_id != target.id.str() &&
           server::node_of_moved_volume(context.state, volume) != &target;
}

}  // namespace

Outcome check_volume_moves(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    bool force,
    const Context& context,
    NextVolumeStep next
) {
    std::vector<model::Job> trials;
    std::vector<std::string> job_ids;
    std::set<const model::TaskGroup*> groups;
    for (const model::HostVolume* volume : volumes) {
        NL_TRY(const bool needs_check, needs_move_check(*volume, target, context));
        if (!needs_check) {
            continue;
        }
        NL_TRY_VOID(check_movable(*volume, target, context));
        for (const auto& [job, group] :
             server::groups_requesting_volume(context.state, volume->namespace_, volume->name)) {
            if (force || !groups.insert(group).second) {
                continue;
            }
            const auto bound = sched::docker_volume_nodes(context.state, *job, *group);
            if (bound && std::ranges::count(*bound, target.id) == 0) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "job \"{}\" also has data in a Docker volume, which cannot be moved. Use "
                    "`volume move -force` to move the volume anyway",
                    job->id
                );
            }
            if (!job->stop && job->status != "dead" && trials.size() < kMoveTrialsMax) {
                trials.push_back(placement_trial(context, *job, *group, {target.id.str()}));
                job_ids.push_back(job->id);
            }
        }
    }
    return run_placement_trials(
        context,
        std::move(trials),
        [job_ids, name = target.name, next = std::move(next)](
            const Context& c, const std::vector<Result<Uuid>>& nodes
        ) -> Outcome {
            for (std::size_t i = 0; i < nodes.size(); ++i) {
                if (!nodes[i]) {
                    return fail(
                        ErrorCode::InvalidArgument,
                        "job \"{}\" cannot run on node \"{}\": {}. Use `volume move -force` to "
                        "move the volume anyway",
                        job_ids[i],
                        name,
                        nodes[i].error().message
                    );
                }
            }
            return next(c);
        }
    );
}

std::vector<std::string> backup_warnings_for_move(
    const std::vector<const model::HostVolume*>& volumes,
    const model::Node& target,
    const Context& context
) {
    std::vector<std::string> out;
    const auto driver = target.drivers.find(model::kBackupDriver);
    if (driver != target.drivers.end() && driver->second.healthy) {
        return out;
    }
    for (const model::HostVolume* volume : volumes) {
        const server::BackupVolume scheduled{
            volume->namespace_, "host", volume->name, volume->node_id, false, volume->id
        };
        if (backup_schedule(context, scheduled) != nullptr) {
            out.push_back(fmt::format(
                "The scheduled backups of \"{}\" will fail until restic is installed on node "
                "\"{}\".",
                volume->name,
                target.name
            ));
        }
    }
    return out;
}

Outcome record_volume_node(
    model::HostVolume volume, const model::Node& node, const Context& context
) {
    const std::string old_node_id = std::exchange(volume.node_id, node.id.str());
    volume.node_pool = node.node_pool;
    volume.host_path = node.host_volumes.at(volume.name).path;
    volume.plugin_id = volume.plugin_id.empty() ? "mkdir" : volume.plugin_id;
    volume.state = model::kVolumeReady;
    volume.move_node_id.clear();
    volume.modify_time = context.wall.unix_ns;
    server::mark_superseded(volume, old_node_id);
    const Answering evaluate = [volume](const Context& c, const Applied&) {
        return evaluate_volume_users(
            volume.namespace_,
            volume.name,
            c,
            [](const Context&) -> Outcome { return empty_response(); }
        );
    };
    // The record changes last, so that an interrupted correction is repeated.
    return move_backup_schedule(volume, old_node_id, context, [volume, evaluate](const Context& c) {
        return propose(
            commands::HostVolumeUpsert{.rows = {volume}, .expected = {volume.modify_index}},
            c,
            evaluate
        );
    });
}

}  // namespace nl::api
