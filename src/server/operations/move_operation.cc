// The phases of a move. The rows of a group's volumes change in one write:
//
//     state    node_id  move_node_id  stale_node_id
//     ready    source   target                       copying while the jobs run
//     moving   source   target                       jobs stopped; last changes and verification
//     ready    target                 source         moved; the source's copy is to be removed
//     ready    source                 target         rolled back; the target's copy is to be
//     removed
//
// The complete data is always on node_id, and only that node offers the volume to tasks. The rows
// decide what happens next, because the stored phase may lag one write behind them.
#include "model/docker_volumes.h"
#include "server/backups/backup_jobs.h"
#include "server/nodes/node_evals.h"
#include "server/operations/operation_machine.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"
#include "state/commands/alloc.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace nl::server {
namespace {

using protocol::VolumeStep;

/// How long a move waits for a client's next request or for a batch job, while its jobs run.
constexpr Duration kMoveIdleWaitMax = hours(24);
/// How long an archiver or the tasks of a failed allocation may take to end.
constexpr Duration kMoveStragglerWait = minutes(1);
/// The time that a stop may take on top of its allocation's delays and timeouts.
constexpr Duration kMoveStopMargin = seconds(15);
constexpr const char* kNextMoveRequest = "the request that continues it";

Duration expected_stop_time(const model::TaskGroup& group) {
    Duration out = kMoveStopMargin + group.shutdown_delay.value_or(Duration{});
    for (const model::Task& task : group.tasks) {
        out = out + task.shutdown_delay + task.kill_timeout;
    }
    return out;
}

std::string quoted_volume_names(const std::vector<const model::HostVolume*>& rows) {
    std::vector<std::string_view> names;
    names.reserve(rows.size());
    for (const model::HostVolume* row : rows) {
        names.push_back(row->name);
    }
    return fmt::format("\"{}\"", fmt::join(names, "\", \""));
}

/// A node starts a new pass whenever the row has changed.
std::string pass_key(std::string_view what, const model::HostVolume& row) {
    return fmt::format("{}/{}@{}", what, row.id, row.modify_index);
}

/// Returns a job that uses the volume and is not stopped for the move: a backup, a restore, a job
/// that mounts the directory as a Docker volume, or, before the users are stopped, a batch job.
std::string job_to_wait_for(const state::Snapshot& snapshot, const model::HostVolume& volume) {
    const Uuid node = Uuid::parse(volume.node_id).value_or(Uuid());
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (alloc.client_terminal()) {
            continue;
        }
        const auto order = backup_order(alloc.job());
        // The archiving of a database's log ends only after the database has stopped.
        const bool reads_volume =
            order && order->type == "host" && order->name == volume.name &&
            order->action != model::kTestRestore &&
            (order->action != model::kArchiveWal || volume.state == model::kVolumeMoving);
        if (reads_volume ||
            (volume.plugin_id.empty() &&
             std::ranges::count(model::docker_volume_names(alloc.group()), volume.name) > 0)) {
            return alloc.namespace_() == volume.namespace_ ? alloc.job_id() : "(other namespace)";
        }
    }
    for (const state::AllocView& alloc : host_volume_allocs(snapshot, volume)) {
        if (alloc.job().type == "batch" && volume.state != model::kVolumeMoving) {
            return alloc.job_id();
        }
    }
    return "";
}

bool is_marked_to_stop(const state::AllocView& alloc) {
    const model::DesiredTransition requested = alloc.details().desired_transition;
    return alloc.server_terminal() ||
           (requested.migrate.value_or(false) && requested.force_reschedule.value_or(false));
}

}  // namespace

OperationStep OperationMachine::next_of_move() {
    Rows rows;
    Rows leaving;
    for (model::OperationVolume& volume : op_.volumes) {
        if (volume.status != model::operation_status::kRunning) {
            continue;
        }
        const model::HostVolume* row = row_of(volume);
        if (row == nullptr || row->state == model::kVolumeRestoring ||
            (row->node_id != volume.original.node_id && row->node_id != op_.target_id)) {
            volume.status = model::operation_status::kFailed;
            return give_up(
                fmt::format("volume \"{}\" was deleted or replaced meanwhile", volume.original.name)
            );
        }
        rows.push_back(row);
        if (row->node_id != op_.target_id) {
            leaving.push_back(row);
        }
    }
    if (phase_ == Phase::Activating || phase_ == Phase::Switched) {
        return finish_move(rows);
    }
    if (leaving.empty() || is_stopping()) {
        return revert_move(leaving);
    }
    if (phase_ == Phase::Starting) {
        return start_move(leaving);
    }
    if (std::ranges::any_of(leaving, [&](const auto* row) {
            return row->move_node_id != op_.target_id;
        })) {
        return give_up("a server of an earlier version has cancelled the move");
    }
    if (op_.until == op_.phase) {
        return phase_ == Phase::Copied
                   ? wait_for(kNextMoveRequest, kMoveIdleWaitMax)
                   : stall("its jobs are stopped, and it waits for the request that continues it");
    }
    if (auto step = check_copy_nodes(leaving)) {
        return *step;
    }
    return phase_ == Phase::Copying || phase_ == Phase::Copied ? copy_while_running(leaving)
                                                               : verify_and_switch(leaving);
}

// ---- starting

OperationStep OperationMachine::start_move(const Rows& rows) {
    std::vector<model::HostVolume> changed;
    for (const model::HostVolume* row : rows) {
        if (const model::Node* actual = node_of_moved_volume(*snapshot_, *row)) {
            return step::RecordLocation{*row, actual->id};
        }
        // An earlier move has not been cleaned up.
        if (auto step = activate({row})) {
            return *step;
        }
        if (auto step = discard_old_copy(*row)) {
            return *step;
        }
        if (!row->move_node_id.empty()) {
            continue;
        }
        if (const auto movable = check_movable_kind(*row); !movable) {
            return give_up(movable.error().message);
        }
        if (auto step = free_name_on_target(*row)) {
            return *step;
        }
        changed.push_back(*row);
        changed.back().move_node_id = op_.target_id;
    }
    if (!changed.empty()) {
        return write_rows(std::move(changed));
    }
    const std::string names = quoted_volume_names(rows);
    if (rows.size() > 1) {
        note(fmt::format("Moving {} together, because one group uses them", names));
    }
    note(fmt::format("Copying {} while the jobs run", names));
    return enter(Phase::Copying);
}

OperationMachine::MaybeStep OperationMachine::free_name_on_target(const model::HostVolume& row) {
    const std::string key = "forget/" + row.id;
    if (const auto* orphan = unrecorded_volume(*snapshot_, op_.target_id, row.name)) {
        if (auto step = once(
                key,
                call_node(op_.target_id, {.step = VolumeStep::Forget, .volume = {.id = orphan->id}})
            )) {
            return step;
        }
    }
    const auto result = results_.find(key);
    const auto reply =
        decode<protocol::VolumeReply>(result == results_.end() ? "" : result->second);
    if (!reply || reply->host_path.empty()) {
        return std::nullopt;
    }
    return tell(unrecorded_volume_warning(op_.target_name, row.name, reply->host_path), true);
}

// ---- copying

OperationMachine::MaybeStep OperationMachine::check_copy_nodes(const Rows& rows) {
    for (const model::HostVolume* row : rows) {
        for (const std::string& id : {row->node_id, op_.target_id}) {
            if (const std::string problem = node_problem(id); !problem.empty()) {
                return node_with_id(*snapshot_, id) == nullptr ? give_up(problem) : stall(problem);
            }
        }
        if (const model::Node* actual = node_of_moved_volume(*snapshot_, *row)) {
            return step::RecordLocation{*row, actual->id};
        }
        // Copying would overwrite data that tasks may have used.
        if (offers_volume(*node_with_id(*snapshot_, op_.target_id), *row)) {
            return stall(fmt::format(
                "node \"{}\" has a copy of \"{}\" of its own", op_.target_name, row->name
            ));
        }
    }
    return std::nullopt;
}

OperationStep OperationMachine::copy_while_running(const Rows& rows) {
    std::vector<model::HostVolume> changed;
    for (const model::HostVolume* row : rows) {
        if (row->state == model::kVolumeMoving) {
            continue;
        }
        if (auto step = phase_ == Phase::Copying ? copy_pass(*row) : std::nullopt) {
            return *step;
        }
        changed.push_back(*row);
        changed.back().state = model::kVolumeMoving;
    }
    if (changed.empty()) {
        return enter(Phase::Verifying);
    }
    if (phase_ == Phase::Copying) {
        return enter(Phase::Copied);
    }
    if (auto step = wait_for_other_jobs(rows)) {
        return *step;
    }
    return write_rows(std::move(changed));
}

OperationStep OperationMachine::verify_and_switch(const Rows& rows) {
    if (std::ranges::any_of(rows, [](auto* row) { return row->state != model::kVolumeMoving; })) {
        return enter(Phase::Copying);
    }
    if (auto step = stop_users(rows)) {
        return *step;
    }
    if (auto step = wait_for_other_jobs(rows)) {
        return *step;
    }
    op_.job_id.clear();
    if (auto step = tell(fmt::format(
            "Copying the last changes of {} and verifying the copy", quoted_volume_names(rows)
        ))) {
        return *step;
    }
    std::vector<model::HostVolume> changed;
    for (const model::HostVolume* row : rows) {
        // A plan made before the state changed may still add a user. After the fence, either
        // stop_users() sees that allocation, or its tasks cannot start.
        if (auto step =
                once(pass_key("fence", *row), call_node(row->node_id, {VolumeStep::Fence, *row}))) {
            return *step;
        }
        if (auto step = copy_pass(*row)) {
            return *step;
        }
        model::HostVolume& moved = changed.emplace_back(*row);
        moved.stale_node_id = std::exchange(moved.node_id, std::exchange(moved.move_node_id, ""));
        moved.node_pool = node_with_id(*snapshot_, op_.target_id)->node_pool;
        moved.host_path = results_.at(pass_key("copied", *row));
        moved.plugin_id = "mkdir";
        moved.state = model::kVolumeReady;
        std::erase(moved.superseded_node_ids, op_.target_id);
    }
    return op_.until == traits_of(Phase::Verified).name ? enter(Phase::Verified)
                                                        : write_rows(std::move(changed));
}

OperationMachine::MaybeStep OperationMachine::wait_for_other_jobs(const Rows& rows) {
    for (const model::HostVolume* row : rows) {
        if (const std::string job = job_to_wait_for(*snapshot_, *row); !job.empty()) {
            op_.job_id = job;
            const MaybeStep step = tell(
                fmt::format("Waiting for job \"{}\", which uses \"{}\", to finish", job, row->name)
            );
            return step ? *step
                        : wait_for(
                              fmt::format("job \"{}\" to finish", job),
                              traits_of(phase_).keeps_jobs_stopped ? kMoveStragglerWait
                                                                   : kMoveIdleWaitMax
                          );
        }
    }
    return std::nullopt;
}

OperationMachine::MaybeStep OperationMachine::stop_users(const Rows& rows) {
    state::commands::AllocDesiredTransition command;
    std::set<Uuid> allocs;
    std::set<std::string> jobs;
    Duration expected;
    for (const model::HostVolume* row : rows) {
        for (const state::AllocView& alloc : host_volume_allocs(*snapshot_, *row)) {
            op_.job_id = alloc.job_id();
            expected = std::max(expected, expected_stop_time(alloc.group()));
            if (!allocs.insert(alloc.id()).second || is_marked_to_stop(alloc)) {
                continue;
            }
            // As at a drain's deadline: it stops although its replacement cannot be placed yet.
            model::DesiredTransition transition;
            transition.migrate = true;
            transition.force_reschedule = true;
            command.items.push_back({alloc.id(), transition});
            if (jobs.insert(alloc.job_id()).second) {
                const auto job = snapshot_->job(alloc.namespace_(), alloc.job_id());
                command.evals.push_back(
                    job_evaluation(job == nullptr ? alloc.job() : *job, "alloc-stop", wall_, rng_)
                );
            }
        }
    }
    if (allocs.empty()) {
        const bool lingers = std::ranges::any_of(rows, [&](const model::HostVolume* row) {
            return lingering_volume_alloc(*snapshot_, *row, wall_).has_value();
        });
        return lingers ? MaybeStep(
                             wait_for("the tasks of a failed allocation to end", kMoveStragglerWait)
                         )
                       : std::nullopt;
    }
    if (auto step = tell(fmt::format("Stopping job \"{}\"", op_.job_id))) {
        return step;
    }
    return command.items.empty()
               ? wait_for(fmt::format("the tasks of job \"{}\" to end", op_.job_id), expected)
               : propose(command);
}

OperationMachine::MaybeStep OperationMachine::copy_pass(const model::HostVolume& row) {
    const std::string pass = pass_key("pass", row);
    const std::string copied = pass_key("copied", row);
    if (results_.contains(copied)) {
        return std::nullopt;
    }
    auto result = results_.extract(pass);
    if (transfer_.pass != pass) {
        transfer_ = {.pass = pass};
    } else if (!result.empty()) {
        auto reply = decode<protocol::VolumeReply>(result.mapped());
        if (!reply) {
            return give_up(reply.error().message);
        }
        if (transfer_.step == VolumeStep::Prepare && reply->is_complete) {
            results_[copied] = reply->host_path;
            transfer_ = {};
            return std::nullopt;
        }
        advance_transfer(std::move(*reply));
    }
    const VolumeStep next = transfer_.step;
    protocol::VolumeCall call{next, row, {.from = transfer_.batch.from}};
    if (next == VolumeStep::Compare || next == VolumeStep::Verify) {
        call.batch = transfer_.batch;
    } else if (next == VolumeStep::Write) {
        call.blocks = std::move(transfer_.read);
    }
    while (next == VolumeStep::Read && transfer_.sent < transfer_.differing.size() &&
           call.blocks.size() < protocol::kVolumeBlocksPerCall) {
        call.blocks.push_back(transfer_.differing[transfer_.sent++]);
    }
    const bool is_for_source = next == VolumeStep::Scan || next == VolumeStep::Read;
    return once(pass, call_node(is_for_source ? row.node_id : op_.target_id, call));
}

void OperationMachine::advance_transfer(protocol::VolumeReply reply) {
    const VolumeStep last = transfer_.step;
    if (last == VolumeStep::Prepare || last == VolumeStep::Scan) {
        transfer_.batch = std::move(reply.batch);
        transfer_.step = last == VolumeStep::Prepare ? VolumeStep::Scan : VolumeStep::Compare;
    } else if (last == VolumeStep::Compare && !reply.blocks.empty()) {
        transfer_.differing = std::move(reply.blocks);
        transfer_.step = VolumeStep::Read;
    } else if (last == VolumeStep::Read) {
        for (const protocol::VolumeBlock& block : reply.blocks) {
            copied_bytes_ += std::ssize(block.data);
        }
        transfer_.read = std::move(reply.blocks);
        transfer_.step = VolumeStep::Write;
    } else if (last == VolumeStep::Write) {
        transfer_.step =
            transfer_.sent < transfer_.differing.size() ? VolumeStep::Read : VolumeStep::Verify;
    } else {
        transfer_ = {.pass = transfer_.pass};
        has_progressed_ = true;
    }
}

// ---- finishing

OperationStep OperationMachine::revert_move(const Rows& rows) {
    std::vector<model::HostVolume> changed;
    for (const model::HostVolume* row : rows) {
        if (row->move_node_id == op_.target_id) {
            model::HostVolume& kept = changed.emplace_back(*row);
            kept.stale_node_id = std::exchange(kept.move_node_id, "");
            kept.state = model::kVolumeReady;
        }
    }
    return changed.empty() ? enter(Phase::Activating) : write_rows(std::move(changed));
}

OperationMachine::MaybeStep OperationMachine::activate(const Rows& rows) {
    Rows unsettled = rows;
    std::erase_if(unsettled, [](const auto* row) { return row->stale_node_id.empty(); });
    for (const model::HostVolume* row : unsettled) {
        if (const std::string problem = node_problem(row->node_id); !problem.empty()) {
            return stall(problem);
        }
        if (auto step = once(
                pass_key("activate", *row), call_node(row->node_id, {VolumeStep::Activate, *row})
            )) {
            return step;
        }
    }
    for (const model::HostVolume* row : unsettled) {
        if (auto step = evaluate_users(*row)) {
            return step;
        }
        if (auto step =
                once(pass_key("schedule", *row), step::MoveSchedule{*row, row->stale_node_id})) {
            return step;
        }
    }
    return std::nullopt;
}

// If the target went down before it offered any of the volumes, no task has used them there, and
// the source's copies are still current.
OperationMachine::MaybeStep OperationMachine::switch_back(const Rows& rows) {
    const model::Node* target = node_with_id(*snapshot_, op_.target_id);
    if (phase_ != Phase::Activating || target == nullptr ||
        target->status != model::NodeStatus::Down ||
        !(op_.cancel_requested || has_stalled_for(kStoppedJobsGiveUpAfter))) {
        return std::nullopt;
    }
    std::vector<model::HostVolume> changed;
    for (const model::HostVolume* row : rows) {
        if (offers_volume(*target, *row)) {
            return std::nullopt;
        }
        for (const model::OperationVolume& volume : op_.volumes) {
            if (volume.original.id == row->id && volume.original.node_id == row->stale_node_id &&
                row->node_id == op_.target_id) {
                model::HostVolume& back = changed.emplace_back(*row);
                std::swap(back.node_id, back.stale_node_id);
                back.node_pool = volume.original.node_pool;
                back.host_path = volume.original.host_path;
                back.plugin_id = volume.original.plugin_id;
                mark_superseded(back, op_.target_id);
            }
        }
    }
    return changed.empty() ? std::nullopt : MaybeStep(write_rows(std::move(changed)));
}

// The caller has made sure with activate() that the volume's node has the data.
OperationMachine::MaybeStep OperationMachine::discard_old_copy(const model::HostVolume& row) {
    if (row.stale_node_id.empty()) {
        return std::nullopt;
    }
    const model::Node* node = node_with_id(*snapshot_, row.stale_node_id);
    const std::string name = node == nullptr ? row.stale_node_id : node->name;
    const std::string key = pass_key("discard", row);
    std::string warning;
    if (results_.contains(key)) {
        const auto reply = decode<protocol::VolumeReply>(results_.at(key));
        if (reply && !reply->host_path.empty()) {
            warning = fmt::format(
                "The old files remain in {} on node \"{}\", because the cluster did not create "
                "that directory. No job uses them any more.",
                reply->host_path,
                name
            );
        }
    } else if (!node_problem(row.stale_node_id).empty() || is_superseded(row, row.stale_node_id) ||
               has_stalled_for(kStoppedJobsGiveUpAfter)) {
        warning = fmt::format(
            "Node \"{}\" was not available, so its obsolete copy of \"{}\" was not removed. No job "
            "will use it; it is in host_volumes/{} of the node's data directory.",
            name,
            row.name,
            row.id
        );
    } else if (offers_volume(*node, row)) {
        return stall(fmt::format("node \"{}\" still offers its copy of \"{}\"", name, row.name));
    } else {
        return once(key, call_node(row.stale_node_id, {VolumeStep::Discard, row}));
    }
    if (auto step = warning.empty() ? std::nullopt : tell(warning, true)) {
        return step;
    }
    model::HostVolume clean = row;
    clean.stale_node_id.clear();
    return write_rows({std::move(clean)});
}

OperationStep OperationMachine::finish_move(const Rows& rows) {
    namespace status = model::operation_status;
    for (const model::HostVolume* row : rows) {
        if (!row->stale_node_id.empty() && node_with_id(*snapshot_, row->node_id) == nullptr) {
            op_.error = fmt::format(
                "the node of \"{}\" has left the cluster; node {} may still have a copy in "
                "host_volumes/{} of its data directory",
                row->name,
                row->stale_node_id,
                row->id
            );
            return finish(status::kFailed);
        }
    }
    if (auto step = switch_back(rows)) {
        return *step;
    }
    if (auto step = activate(rows)) {
        return *step;
    }
    if (phase_ == Phase::Activating) {
        return enter(Phase::Switched);
    }
    if (op_.until == op_.phase && !is_stopping() &&
        !has_waited(kNextMoveRequest, kMoveIdleWaitMax)) {
        return wait_for(kNextMoveRequest, kMoveIdleWaitMax);
    }
    bool has_arrived = !rows.empty() && first_volume(status::kFailed) == nullptr;
    for (const model::HostVolume* row : rows) {
        if (auto step = discard_old_copy(*row)) {
            return *step;
        }
        has_arrived = has_arrived && row->node_id == op_.target_id;
    }
    bool has_moved = false;
    while (model::OperationVolume* volume = first_volume(status::kRunning)) {
        has_moved = has_moved || volume->original.node_id != op_.target_id;
        volume->status = has_arrived ? status::kComplete : status::kFailed;
    }
    if (!has_arrived) {
        if (!is_stopping()) {
            op_.error = fmt::format("node \"{}\" went down before it took over", op_.target_name);
        }
        if (!rows.empty()) {
            note(fmt::format("No data was lost: {} did not move", quoted_volume_names(rows)));
        }
        return finish(op_.error.empty() ? status::kCancelled : status::kFailed);
    }
    const std::string names = quoted_volume_names(rows);
    note(
        has_moved ? fmt::format(
                        "Moved {} to node \"{}\". Jobs that use the data start there now",
                        names,
                        op_.target_name
                    )
                  : fmt::format("Volume {} is on node \"{}\"", names, op_.target_name)
    );
    // An error came too late to stop a switch whose outcome was unknown.
    op_.error.clear();
    return op_.type == model::kRemoveOperation ? enter(Phase::Evacuating)
                                               : finish(status::kComplete);
}

}  // namespace nl::server
