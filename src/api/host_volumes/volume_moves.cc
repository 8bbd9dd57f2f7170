#include "api/host_volumes/volume_moves.h"

#include "api/backups/backup_schedules.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "api/volumes/volume_users.h"
#include "model/docker_volumes.h"
#include "sched/feasible/docker_volume_nodes.h"
#include "server/backups/backup_jobs.h"
#include "server/volumes/volume_location.h"
#include "state/commands/alloc.h"
#include "state/commands/records.h"
#include "state/features.h"
#include "wire/value_json.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

namespace nl::api {
namespace {

using protocol::VolumeBatch;
using protocol::VolumeBlock;
using protocol::VolumeReply;
using protocol::VolumeStep;

/// The groups whose placement on the target is checked before a move starts.
constexpr std::size_t kMoveTrialsMax = 16;

/// How far a request may take the move. A client that moves the volumes of one group together takes
/// all of them to each point before it goes on. Switched is Moved without removing the obsolete
/// copy, which can take long and must not keep the group stopped.
enum class MoveGoal : unsigned char { Planned, Copied, Verified, Switched, Moved };

struct MoveProgress {
    bool done{};
    /// "copying", "waiting", "stopping" or "verifying"; empty between phases.
    std::string phase{};
    /// The job that is waited for or stopped.
    std::string job_id{};
    std::int64_t copied_bytes{};
    std::string warning{};
};

Outcome move_response(const MoveProgress& progress) {
    return json_response(wire::write_json(Value(ValueMap{
        {"Done", progress.done},
        {"Phase", progress.phase},
        {"JobID", progress.job_id},
        {"CopiedBytes", progress.copied_bytes},
        {"Warnings", progress.warning},
    })));
}

/// Fails with 503, which clients retry, if the row has changed since `volume` was read.
Outcome store_move(const model::HostVolume& volume, const Context& context, NextVolumeStep next) {
    commands::HostVolumeUpsert command{.rows = {volume}, .expected = {volume.modify_index}};
    command.rows.front().modify_time = context.wall.unix_ns;
    return propose(
        command,
        context,
        [next = std::move(next)](const Context& c, const Applied&) { return next(c); },
        [](const Context&, const Applied& applied) -> Outcome {
            return text_response(503, applied.result.error().message);
        }
    );
}

/// The groups of the namespace that request the volume. Finished runs of other jobs do not count.
std::vector<std::pair<const model::Job*, const model::TaskGroup*>> groups_requesting(
    const Context& context, const std::string& ns, const std::string& name
) {
    std::vector<std::pair<const model::Job*, const model::TaskGroup*>> out;
    for (const state::JobRow& row : context.state.jobs(ns)) {
        for (const model::TaskGroup& group : row.job->task_groups) {
            if (row.job->parent_id.empty() &&
                std::ranges::any_of(group.volumes, [&](const auto& entry) {
                    return requests_host_volume(entry.second, name);
                })) {
                out.emplace_back(row.job.get(), &group);
            }
        }
    }
    return out;
}

/// Whether a group that uses `volume` needs `other` on the same node.
bool is_needed_with(
    const Context& context,
    const model::HostVolume& volume,
    const model::HostVolume& other,
    const model::Node& target
) {
    const auto index_of = [](const std::string& name) {
        return name.substr(std::min(name.rfind('['), name.size()));
    };
    for (const auto& [job, group] : groups_requesting(context, volume.namespace_, volume.name)) {
        for (const auto& [label, request] : group->volumes) {
            if (requests_host_volume(request, other.name) &&
                (!request.per_alloc || index_of(other.name) == index_of(volume.name)) &&
                !(request.read_only && target.host_volumes.contains(other.name))) {
                return true;
            }
        }
    }
    return false;
}

/// The volume and those that must move with it, because a group can run only where all its volumes
/// are. Includes those that an interrupted move has left in any phase.
std::vector<const model::HostVolume*> volumes_moving_together(
    const Context& context, const model::HostVolume& volume, const model::Node& target
) {
    const std::string target_id = target.id.str();
    std::vector<const model::HostVolume*> out{&volume};
    for (std::size_t i = 0; i < out.size(); ++i) {
        for (const model::HostVolume& other : context.state.host_volumes(volume.namespace_)) {
            const bool is_candidate =
                other.node_id == target_id
                    ? !other.stale_node_id.empty()
                    : other.node_id == volume.node_id || other.move_node_id == target_id;
            if (is_candidate && std::ranges::count(out, &other) == 0 &&
                is_needed_with(context, *out[i], other, target)) {
                out.push_back(&other);
            }
        }
    }
    return out;
}

// ---- starting a move

Result<void> check_movable(
    const model::HostVolume& volume, const model::Node& target, const Context& context
) {
    const auto reject = [](std::string text) {
        return std::unexpected(Error{ErrorCode::InvalidArgument, std::move(text)});
    };
    if (volume.state != model::kVolumeReady) {
        return reject(fmt::format("volume \"{}\" is {}, not ready", volume.name, volume.state));
    }
    if (!volume.plugin_id.empty() && volume.plugin_id != "mkdir") {
        // The plugin might provide the same storage on both nodes, and deleting the source would
        // then delete the only copy.
        return reject(fmt::format(
            "volume \"{}\" belongs to the plugin \"{}\": use `volume backup` and `volume restore`",
            volume.name,
            volume.plugin_id
        ));
    }
    for (const model::Node* node : {node_by_id(context, volume.node_id), &target}) {
        if (node == nullptr || node->status != model::NodeStatus::Ready) {
            return reject(fmt::format(
                "node \"{}\" is not ready. If a volume's node is lost, use `volume restore "
                "-create`",
                node == nullptr ? volume.node_id : node->name
            ));
        }
        if (!node->attributes.contains(protocol::kServesVolumeCalls)) {
            return reject(
                fmt::format("the agent of node \"{}\" is too old: upgrade it first", node->name)
            );
        }
    }
    model::HostVolume moved = volume;
    moved.node_id = target.id.str();
    moved.node_pool.clear();
    moved.plugin_id = "mkdir";
    if (const auto fits = choose_volume_node(context, moved, false); !fits) {
        return reject(fits.error().message);
    }
    return {};
}

Outcome record_move_start(model::HostVolume volume, const Uuid& target, const Context& context) {
    volume.move_node_id = target.str();
    return set_orphan_aside(
        context,
        target,
        volume.name,
        [volume](const Context& c, const std::string& warning) {
            return store_move(volume, c, [warning](const Context&) {
                return move_response({.warning = warning});
            });
        }
    );
}

Outcome start_move(
    const model::HostVolume& volume, const model::Node& target, bool force, const Context& context
) {
    NL_TRY_VOID(check_movable(volume, target, context));
    std::vector<model::Job> trials;
    std::vector<std::string> job_ids;
    for (const auto& [job, group] : groups_requesting(context, volume.namespace_, volume.name)) {
        const auto bound = sched::docker_volume_nodes(context.state, *job, *group);
        if (!force && bound && std::ranges::count(*bound, target.id) == 0) {
            return fail(
                ErrorCode::InvalidArgument,
                "job \"{}\" also has data in a Docker volume, which cannot be moved. Use -force to "
                "move the volume anyway",
                job->id
            );
        }
        if (!force && !job->stop && job->status != "dead" && trials.size() < kMoveTrialsMax) {
            trials.push_back(placement_trial(context, *job, *group, {target.id.str()}));
            job_ids.push_back(job->id);
        }
    }
    return run_placement_trials(
        context,
        std::move(trials),
        [volume, job_ids, id = target.id, name = target.name](
            const Context& c, const std::vector<Result<Uuid>>& nodes
        ) -> Outcome {
            for (std::size_t i = 0; i < nodes.size(); ++i) {
                if (!nodes[i]) {
                    return fail(
                        ErrorCode::InvalidArgument,
                        "job \"{}\" cannot run on node \"{}\": {}. Use -force to move the volume "
                        "anyway",
                        job_ids[i],
                        name,
                        nodes[i].error().message
                    );
                }
            }
            return record_move_start(volume, id, c);
        }
    );
}

// ---- stopping the volume's users

/// A job that uses the volume and is not stopped for the move: a backup, a restore, a job that
/// mounts the directory as a Docker volume, or, before the users are stopped, a batch job. Empty if
/// there is none.
std::string job_to_wait_for(const model::HostVolume& volume, const Context& context) {
    const Uuid node = Uuid::parse(volume.node_id).value_or(Uuid());
    for (const state::AllocView alloc : context.state.allocs_of_node(node)) {
        if (alloc.client_terminal()) {
            continue;
        }
        const auto order = server::backup_order(alloc.job());
        if ((order && order->type == "host" && order->name == volume.name) ||
            (volume.plugin_id.empty() &&
             std::ranges::count(model::docker_volume_names(alloc.group()), volume.name) > 0)) {
            return alloc.namespace_() == volume.namespace_ ? alloc.job_id() : "(other namespace)";
        }
    }
    for (const Uuid& id : host_volume_users(context, volume).all) {
        const auto alloc = context.state.alloc(id);
        if (alloc && alloc->job().type == "batch" && volume.state != model::kVolumeMoving) {
            return alloc->job_id();
        }
    }
    return "";
}

Outcome stop_volume_users(const VolumeUsers& users, const Context& context) {
    commands::AllocDesiredTransition command;
    MoveProgress progress{.phase = "stopping"};
    std::set<std::string> jobs;
    for (const Uuid& id : users.all) {
        const auto alloc = context.state.alloc(id);
        if (!alloc) {
            continue;
        }
        progress.job_id = alloc->job_id();
        const model::DesiredTransition requested = alloc->details().desired_transition;
        if (alloc->server_terminal() ||
            (requested.migrate.value_or(false) && requested.force_reschedule.value_or(false))) {
            continue;
        }
        // As at a drain's deadline: it stops although its replacement cannot be placed yet.
        model::DesiredTransition transition;
        transition.migrate = true;
        transition.force_reschedule = true;
        command.items.push_back({id, transition});
        if (jobs.insert(alloc->job_id()).second) {
            const auto job = context.state.job(alloc->namespace_(), alloc->job_id());
            command.evals.push_back(
                new_eval(job == nullptr ? alloc->job() : *job, "alloc-stop", context)
            );
            command.evals.back().id = new_id(context, jobs.size());
        }
    }
    if (command.items.empty()) {
        return move_response(progress);
    }
    return propose(command, context, [progress](const Context&, const Applied&) {
        return move_response(progress);
    });
}

// ---- copying

/// One batch in flight from the source to the target.
class BatchTransfer : public std::enable_shared_from_this<BatchTransfer> {
public:
    explicit BatchTransfer(model::HostVolume volume) : volume_(std::move(volume)) {}

    Outcome start(const protocol::VolumePosition& from, const Context& context) {
        batch_.from = from;
        return call(VolumeStep::Scan, {}, context, &BatchTransfer::on_scanned);
    }

private:
    using Handler = Outcome (BatchTransfer::*)(const Context&, VolumeReply);

    Outcome call(
        VolumeStep step, std::vector<VolumeBlock> blocks, const Context& context, Handler handler
    ) {
        const bool is_for_source = step == VolumeStep::Scan || step == VolumeStep::Read;
        const bool needs_files = step == VolumeStep::Compare || step == VolumeStep::Verify;
        return call_volume_node(
            context,
            is_for_source ? volume_.node_id : volume_.move_node_id,
            {step,
             volume_,
             needs_files ? batch_ : VolumeBatch{.from = batch_.from},
             std::move(blocks)},
            [self = shared_from_this(), handler](const Context& c, VolumeReply reply) {
                return ((*self).*handler)(c, std::move(reply));
            }
        );
    }

    Outcome on_scanned(const Context& context, VolumeReply reply) {
        batch_ = std::move(reply.batch);
        return call(VolumeStep::Compare, {}, context, &BatchTransfer::on_compared);
    }

    Outcome on_compared(const Context& context, VolumeReply reply) {
        differing_ = std::move(reply.blocks);
        return differing_.empty() ? on_verified(context, {}) : on_written(context, {});
    }

    Outcome on_read(const Context& context, VolumeReply reply) {
        for (const VolumeBlock& block : reply.blocks) {
            copied_bytes_ += std::ssize(block.data);
        }
        return call(
            VolumeStep::Write, std::move(reply.blocks), context, &BatchTransfer::on_written
        );
    }

    // NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is Handler's.
    Outcome on_written(const Context& context, VolumeReply /*reply*/) {
        std::vector<VolumeBlock> blocks;
        while (sent_ < differing_.size() && blocks.size() < protocol::kVolumeBlocksPerCall) {
            blocks.push_back(std::move(differing_[sent_++]));
        }
        return blocks.empty()
                   ? call(VolumeStep::Verify, {}, context, &BatchTransfer::on_verified)
                   : call(VolumeStep::Read, std::move(blocks), context, &BatchTransfer::on_read);
    }

    // NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is Handler's.
    Outcome on_verified(const Context& /*context*/, VolumeReply /*reply*/) {
        return move_response(
            {.phase = volume_.state == model::kVolumeMoving ? "verifying" : "copying",
             .copied_bytes = copied_bytes_}
        );
    }

    model::HostVolume volume_;
    VolumeBatch batch_;
    std::vector<VolumeBlock> differing_;
    std::size_t sent_{};
    std::int64_t copied_bytes_{};
};

Outcome transfer_next_batch(
    const model::HostVolume& volume, const protocol::VolumePosition& from, const Context& context
) {
    if (volume.state != model::kVolumeMoving) {
        return std::make_shared<BatchTransfer>(volume)->start(from, context);
    }
    // A plan made before the state changed may still add a user. After the fence, either that
    // allocation is visible here, or its tasks cannot start.
    return call_volume_node(
        context,
        volume.node_id,
        {VolumeStep::Fence, volume},
        [volume, from](const Context& c, const VolumeReply&) {
            return host_volume_users(c, volume).all.empty()
                       ? std::make_shared<BatchTransfer>(volume)->start(from, c)
                       : move_response({});
        }
    );
}

// ---- finishing a move

Outcome remove_stale_copy(const model::HostVolume& volume, bool done, const Context& context) {
    const auto finish = [volume, done](const Context& c, const std::string& warning) {
        model::HostVolume clean = volume;
        clean.stale_node_id.clear();
        return store_move(clean, c, [done, warning](const Context&) {
            return move_response({.done = done, .warning = warning});
        });
    };
    const model::Node* node = node_by_id(context, volume.stale_node_id);
    const std::string name = node == nullptr ? volume.stale_node_id : node->name;
    if (node == nullptr || node->status != model::NodeStatus::Ready) {
        return finish(
            context,
            fmt::format(
                "Node \"{}\" is not ready, so its obsolete copy of \"{}\" was not removed. No job "
                "will use it; it is in host_volumes/{} of the node's data directory.",
                name,
                volume.name,
                volume.id
            )
        );
    }
    return call_volume_node(
        context,
        volume.stale_node_id,
        {VolumeStep::Discard, volume},
        [finish, name](const Context& c, const VolumeReply& reply) {
            const std::string warning = fmt::format(
                "The old files remain in {} on node \"{}\", because the cluster did not create "
                "that directory. No job uses them any more.",
                reply.host_path,
                name
            );
            return finish(c, reply.host_path.empty() ? "" : warning);
        }
    );
}

/// The obsolete copy is removed only after the volume's node has confirmed that it has the data.
/// `done` is false if this only clears the way for another move.
Outcome finish_move(
    const model::HostVolume& volume, MoveGoal goal, bool done, const Context& context
) {
    const NextVolumeStep remove = [volume, goal, done](const Context& c) {
        return done && goal != MoveGoal::Moved ? move_response({.done = true})
                                               : remove_stale_copy(volume, done, c);
    };
    const NextVolumeStep move_schedule = [volume, remove](const Context& c) {
        return move_backup_schedule(volume, volume.stale_node_id, c, remove);
    };
    return call_volume_node(
        context,
        volume.node_id,
        {VolumeStep::Activate, volume},
        [volume, move_schedule](const Context& c, const VolumeReply&) {
            return evaluate_volume_users(volume.namespace_, volume.name, c, move_schedule);
        }
    );
}

/// Stores a row that has a stale_node_id, and finishes the move in the same request.
Outcome store_and_finish_move(
    const model::HostVolume& volume, MoveGoal goal, const Context& context
) {
    return store_move(
        volume,
        context,
        [ns = volume.namespace_, id = volume.id, goal](const Context& c) {
            const model::HostVolume* stored = c.state.host_volume(ns, id);
            return stored == nullptr || stored->stale_node_id.empty()
                       ? move_response({})
                       : finish_move(*stored, goal, true, c);
        }
    );
}

/// The target has completed a pass into `host_path`.
Outcome start_next_phase(
    model::HostVolume volume, const std::string& host_path, MoveGoal goal, const Context& context
) {
    const bool is_verified = volume.state == model::kVolumeMoving;
    if (goal == (is_verified ? MoveGoal::Verified : MoveGoal::Copied)) {
        return move_response({.done = true});
    }
    if (const std::string job = job_to_wait_for(volume, context); !job.empty()) {
        return move_response({.phase = "waiting", .job_id = job});
    }
    if (!is_verified) {
        volume.state = model::kVolumeMoving;
        return store_move(volume, context, [](const Context&) { return move_response({}); });
    }
    if (const model::Node* target = node_by_id(context, volume.move_node_id)) {
        volume.node_pool = target->node_pool;
    }
    volume.stale_node_id = std::exchange(volume.node_id, std::exchange(volume.move_node_id, ""));
    volume.host_path = host_path;
    volume.plugin_id = "mkdir";
    volume.state = model::kVolumeReady;
    return store_and_finish_move(volume, goal, context);
}

Outcome continue_move(const model::HostVolume& volume, MoveGoal goal, const Context& context) {
    if (volume.state == model::kVolumeMoving) {
        if (goal == MoveGoal::Copied) {
            return move_response({.done = true});
        }
        if (const VolumeUsers users = host_volume_users(context, volume); !users.all.empty()) {
            return stop_volume_users(users, context);
        }
        if (const std::string job = job_to_wait_for(volume, context); !job.empty()) {
            return move_response({.phase = "waiting", .job_id = job});
        }
    }
    return call_volume_node(
        context,
        volume.move_node_id,
        {VolumeStep::Prepare, volume},
        [volume, goal](const Context& c, const VolumeReply& reply) {
            return reply.is_complete ? start_next_phase(volume, reply.host_path, goal, c)
                                     : transfer_next_batch(volume, reply.batch.from, c);
        }
    );
}

Result<const model::HostVolume*> volume_to_move(
    const Request& request, const PathValues& path, const Context& context
) {
    if (!state::has_volume_moves(context.state)) {
        return fail(ErrorCode::InvalidArgument, "moving volumes needs all servers to be upgraded");
    }
    const model::HostVolume* volume = context.state.host_volume(namespace_of(request), path[0]);
    if (volume == nullptr) {
        return fail(ErrorCode::NotFound, "volume not found");
    }
    return volume;
}

Result<MoveGoal> parse_move_goal(const std::string& text) {
    for (const auto& [name, goal] :
         {std::pair("planned", MoveGoal::Planned),
          std::pair("copied", MoveGoal::Copied),
          std::pair("verified", MoveGoal::Verified),
          std::pair("switched", MoveGoal::Switched),
          std::pair("moved", MoveGoal::Moved),
          std::pair("", MoveGoal::Moved)}) {
        if (text == name) {
            return goal;
        }
    }
    return fail(
        ErrorCode::InvalidArgument,
        "Until must be planned, copied, verified, switched or moved, not \"{}\"",
        text
    );
}

}  // namespace

Outcome record_volume_node(
    model::HostVolume volume, const model::Node& node, const Context& context
) {
    const std::string old_node_id = std::exchange(volume.node_id, node.id.str());
    volume.node_pool = node.node_pool;
    volume.host_path = node.host_volumes.at(volume.name).path;
    volume.plugin_id = "mkdir";
    volume.state = model::kVolumeReady;
    volume.move_node_id.clear();
    const NextVolumeStep evaluate = [ns = volume.namespace_, name = volume.name](const Context& c) {
        return evaluate_volume_users(ns, name, c, [](const Context&) { return move_response({}); });
    };
    // The record changes last, so that an interrupted correction is repeated.
    return move_backup_schedule(volume, old_node_id, context, [volume, evaluate](const Context& c) {
        return store_move(volume, c, evaluate);
    });
}

Outcome move_host_volume(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const model::HostVolume* volume, volume_to_move(request, path, context));
    NL_TRY(const Value body, body_object(request));
    NL_TRY(const MoveGoal goal, parse_move_goal(text_member(body, "Until")));
    const model::Node* target = node_by_id(context, text_member(body, "NodeID"));
    if (target == nullptr) {
        return fail(ErrorCode::InvalidArgument, "NodeID must be the full ID of a node");
    }
    const bool has_arrived = volume->node_id == target->id.str();
    if (goal == MoveGoal::Planned) {
        Value::List volumes;
        for (const auto* one : volumes_moving_together(context, *volume, *target)) {
            volumes.emplace_back(ValueMap{{"ID", one->id}, {"Name", one->name}});
        }
        return json_response(
            wire::write_json(Value(ValueMap{{"Done", true}, {"Volumes", std::move(volumes)}}))
        );
    }
    if (const model::Node* actual = server::node_of_moved_volume(context.state, *volume)) {
        return record_volume_node(*volume, *actual, context);
    }
    if (!volume->stale_node_id.empty()) {
        return finish_move(*volume, goal, has_arrived, context);
    }
    if (volume->move_node_id.empty()) {
        return has_arrived ? move_response({.done = true})
                           : start_move(*volume, *target, bool_member(body, "Force"), context);
    }
    if (volume->move_node_id != target->id.str()) {
        return fail(
            ErrorCode::InvalidArgument,
            "volume \"{}\" is being moved to node {}: finish that move, or cancel it with -cancel",
            volume->name,
            volume->move_node_id
        );
    }
    return continue_move(*volume, goal, context);
}

Outcome cancel_host_volume_move(
    const Request& request, const PathValues& path, const Context& context
) {
    NL_TRY(const model::HostVolume* volume, volume_to_move(request, path, context));
    NL_TRY(const MoveGoal goal, parse_move_goal(text_param(request, "until")));
    if (!volume->stale_node_id.empty()) {
        return finish_move(*volume, goal, true, context);
    }
    if (volume->move_node_id.empty()) {
        return move_response({.done = true});
    }
    model::HostVolume cancelled = *volume;
    cancelled.stale_node_id = std::exchange(cancelled.move_node_id, "");
    cancelled.state = model::kVolumeReady;
    return store_and_finish_move(cancelled, goal, context);
}

}  // namespace nl::api
