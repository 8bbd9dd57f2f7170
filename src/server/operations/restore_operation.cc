// The phases of a restore, which brings the volumes of lost nodes back under their own IDs, one at
// a time. A volume's row names the target, has the state "restoring" and keeps the lost node in
// stale_node_id, which preserves the backup schedule on either node. The restore job's report makes
// the row ready. A rollback puts the original row back, so a node that returns still has its data.
#include "server/backups/backup_helper.h"
#include "server/backups/backup_jobs.h"
#include "server/nodes/node_evals.h"
#include "server/operations/operation_list.h"
#include "server/operations/operation_machine.h"
#include "server/volumes/volume_location.h"
#include "state/commands/job.h"
#include "state/queries/attempts.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// A backup job without an allocation after this time is a problem.
constexpr Duration kBackupJobPlacedWithin = seconds(5);
/// This covers a day in the queue of the volume's jobs, and a day for loading a dump.
constexpr Duration kBackupJobRunsWithin = hours(48);
/// How long a job's tasks may take to exit after it has reported, or was stopped.
constexpr Duration kBackupJobExitsWithin = minutes(1);
constexpr std::size_t kBackupJobSuffixChars = 8;

std::string new_backup_job_id(const model::BackupOrder& order, Rng& rng) {
    return fmt::format(
        "{}{}-{}",
        backup_job_prefix(order.type, order.name),
        order.action,
        Uuid::random(rng).str().substr(0, kBackupJobSuffixChars)
    );
}

bool has_job_succeeded(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& id
) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(ns, id)) {
        if (state::has_done_its_work(alloc)) {
            return true;
        }
    }
    return false;
}

bool is_job_active(const state::Snapshot& snapshot, const std::string& ns, const std::string& id) {
    for (const state::AllocView alloc : snapshot.allocs_of_job(ns, id)) {
        if (!alloc.client_terminal()) {
            return true;
        }
    }
    return false;
}

}  // namespace

model::BackupOrder OperationMachine::order_on_target(
    const model::HostVolume& volume, std::string_view action
) {
    model::BackupOrder out = action == model::kRestoreBackup ? op_.source : model::BackupOrder{};
    out.action = action;
    out.type = out.from_type = "host";
    out.name = out.from_name = volume.name;
    out.node_id = op_.target_id;
    return out;
}

OperationMachine::MaybeStep OperationMachine::run_backup_job(
    const std::string& ns, const model::BackupOrder& order
) {
    if (op_.job_id.empty()) {
        // The ID is stored first, so that a new leader finds the job.
        op_.job_id = new_backup_job_id(order, rng_);
        return store();
    }
    const auto job = snapshot_->job(ns, op_.job_id);
    if (job != nullptr && (job->status == "dead" || job->stop)) {
        return std::nullopt;
    }
    if (const std::string problem = node_problem(op_.target_id); !problem.empty()) {
        return stall(problem);
    }
    if (job == nullptr) {
        return once("start/" + op_.job_id, step::StartBackupJob{ns, op_.job_id, order});
    }
    if (is_unplaced_backup(*snapshot_, *job) &&
        wall_ >= WallTime{job->submit_time} + kBackupJobPlacedWithin) {
        return stall(fmt::format(
            "job \"{}\" cannot start: node \"{}\" must be eligible and have restic installed",
            op_.job_id,
            op_.target_name
        ));
    }
    return wait_for(fmt::format("job \"{}\" to finish", op_.job_id), kBackupJobRunsWithin);
}

// ---- finding the backups

OperationStep OperationMachine::check_backups() {
    namespace status = model::operation_status;
    if (is_stopping()) {
        return finish(op_.error.empty() ? status::kCancelled : status::kFailed);
    }
    for (model::OperationVolume& volume : op_.volumes) {
        if (volume.status != status::kPending || volume.has_backup || volume.was_empty) {
            continue;
        }
        const model::HostVolume& row = volume.original;
        const bool is_listed = results_.contains("listed/" + row.id);
        const std::string key = fmt::format("backups/{}/{}", row.id, is_listed);
        if (auto step = once(key, step::ReadBackups{row})) {
            return *step;
        }
        const KnownBackups known = decode<KnownBackups>(results_.at(key)).value_or(KnownBackups{});
        // A restored state knows nothing of the backups that were made after it was saved.
        if (known.recorded_id.empty() && known.has_store && !is_listed &&
            !(op_.recorded_backups && known.was_empty)) {
            return list_backups(row);
        }
        const std::string id =
            known.recorded_id.empty() && is_listed ? known.listed_id : known.recorded_id;
        volume.has_backup = !id.empty() || !op_.source.backup_id.empty();
        volume.was_empty = !volume.has_backup && known.was_empty;
        volume.backup_id = op_.recorded_backups ? id : "";
        op_.job_id.clear();
        if (volume.has_backup || volume.was_empty) {
            return store();
        }
        if (!op_.skip_missing) {
            return give_up(fmt::format("the volume \"{}\" has no backup in the store", row.name));
        }
        volume.status = status::kCancelled;
        note(
            fmt::format(
                "The volume \"{}\" has no backup in the store, so its jobs wait. See \"A volume "
                "without a backup\" in docs/guides/recovery.md.",
                row.name
            ),
            true
        );
        return store();
    }
    return restore_next_volume();
}

OperationStep OperationMachine::list_backups(const model::HostVolume& volume) {
    if (auto step =
            run_backup_job(volume.namespace_, order_on_target(volume, model::kListBackups))) {
        return *step;
    }
    if (!has_job_succeeded(*snapshot_, volume.namespace_, op_.job_id)) {
        return give_up(fmt::format(
            "the backups of \"{}\" could not be listed: see `job status {}`",
            volume.name,
            op_.job_id
        ));
    }
    results_["listed/" + volume.id] = {};
    return step::Wait{};
}

// ---- restoring one volume

OperationStep OperationMachine::next_of_restore() {
    model::OperationVolume* volume = first_volume(model::operation_status::kRunning);
    if (volume == nullptr) {
        return restore_next_volume();
    }
    return phase_ == Phase::Preparing ? prepare_restore(*volume) : run_restore(*volume);
}

OperationStep OperationMachine::restore_next_volume() {
    namespace status = model::operation_status;
    model::OperationVolume* volume = first_volume(status::kPending);
    if (volume != nullptr && !op_.cancel_requested) {
        volume->status = status::kRunning;
        note(fmt::format("Restoring the volume \"{}\"", volume->original.name));
        return enter(Phase::Preparing);
    }
    if (first_volume(status::kFailed) == nullptr && volume == nullptr) {
        if (op_.type != model::kRemoveOperation) {
            return finish(status::kComplete);
        }
        return op_.cancel_requested ? finish(status::kCancelled) : start_removal();
    }
    if (op_.cancel_requested) {
        return finish(status::kCancelled);
    }
    op_.error = "some volumes were not restored";
    if (op_.type == model::kRemoveOperation) {
        op_.error += fmt::format(", so \"{}\" was not removed", op_.machine_name);
    }
    return finish(status::kFailed);
}

OperationStep OperationMachine::prepare_restore(model::OperationVolume& volume) {
    const model::HostVolume* row = row_of(volume);
    if (row == nullptr) {
        op_.error = "it was deleted meanwhile";
        return end_restore(volume, model::operation_status::kFailed);
    }
    if (is_stopping()) {
        return revert_restore(volume, *row);
    }
    if (row->node_id != op_.target_id || row->state != model::kVolumeRestoring) {
        return claim_lost_volume(volume, *row);
    }
    if (auto step = once("schedule", step::MoveSchedule{*row, row->stale_node_id})) {
        return *step;
    }
    if (const std::string problem = node_problem(op_.target_id); !problem.empty()) {
        return stall(problem);
    }
    if (row->host_path.empty()) {
        step::CallNode create{.node = Uuid::parse(op_.target_id).value_or(Uuid()), .request = {}};
        create.request.method = protocol::CallMethod::VolumeCreate;
        create.request.path = encode(*row);
        if (auto step = once("create", std::move(create))) {
            return *step;
        }
        const auto made = decode<protocol::VolumeAnswer>(results_.at("create"));
        if (!made || made->host_path.empty()) {
            return give_up(fmt::format("node \"{}\" sent an invalid response", op_.target_name));
        }
        model::HostVolume created = *row;
        created.host_path = made->host_path;
        created.capacity_bytes = made->capacity_bytes;
        return write_rows({std::move(created)});
    }
    if (!offers_volume(*node_with_id(*snapshot_, op_.target_id), *row)) {
        return wait_for(
            fmt::format("node \"{}\" to offer the volume", op_.target_name), kBackupJobPlacedWithin
        );
    }
    return enter(Phase::Restoring);
}

OperationStep OperationMachine::claim_lost_volume(
    model::OperationVolume& volume, const model::HostVolume& row
) {
    if (const model::Node* actual = node_of_moved_volume(*snapshot_, row)) {
        return step::RecordLocation{row, actual->id};
    }
    // A machine that is being removed as lost may still have an unexpired heartbeat.
    if (const model::Node* home = node_with_id(*snapshot_, row.node_id);
        home != nullptr && home->status != model::NodeStatus::Down && row.node_id != op_.node_id) {
        note(fmt::format(
            "The volume \"{}\" needs no restore, because node \"{}\" has it", row.name, home->name
        ));
        return end_restore(volume, model::operation_status::kComplete);
    }
    if (row.modify_index != volume.original.modify_index) {
        volume.original = row;
        return store();
    }
    const model::Node* target = node_with_id(*snapshot_, op_.target_id);
    if (target == nullptr) {
        return give_up(node_problem(op_.target_id));
    }
    if (const auto* orphan = unrecorded_volume(*snapshot_, op_.target_id, row.name);
        orphan != nullptr && orphan->id != row.id) {
        if (auto step = free_name_on_target(row)) {
            return *step;
        }
    }
    model::HostVolume claimed = row;
    claimed.stale_node_id = std::exchange(claimed.node_id, op_.target_id);
    claimed.move_node_id.clear();
    claimed.node_pool = target->node_pool;
    claimed.host_path.clear();
    // A registered directory has no plugin.
    claimed.plugin_id = row.plugin_id.empty() ? "mkdir" : row.plugin_id;
    claimed.state = model::kVolumeRestoring;
    std::erase(claimed.superseded_node_ids, op_.target_id);
    mark_superseded(claimed, row.node_id);
    return write_rows({std::move(claimed)});
}

OperationStep OperationMachine::run_restore(model::OperationVolume& volume) {
    const model::HostVolume* row = row_of(volume);
    if (row == nullptr) {
        op_.error = "it was deleted meanwhile";
        return end_restore(volume, model::operation_status::kFailed);
    }
    if (row->node_id == op_.target_id && row->state != model::kVolumeRestoring) {
        return finish_restore(volume, *row);
    }
    if (is_stopping() || row->node_id != op_.target_id) {
        return revert_restore(volume, *row);
    }
    if (volume.was_empty) {
        model::HostVolume opened = *row;
        opened.state = model::kVolumeReady;
        return write_rows({std::move(opened)});
    }
    model::BackupOrder order = order_on_target(*row, model::kRestoreBackup);
    order.backup_id = volume.backup_id.empty() ? order.backup_id : volume.backup_id;
    // A plugin's new volume may have files, such as lost+found.
    order.replace = true;
    if (auto step = run_backup_job(row->namespace_, order)) {
        return *step;
    }
    if (!helper_start_failure(*snapshot_, row->namespace_, op_.job_id).empty()) {
        // The next job has no helper, so this happens only once.
        op_.job_id.clear();
        return store();
    }
    return give_up(fmt::format("the job {} failed", op_.job_id));
}

OperationStep OperationMachine::finish_restore(
    model::OperationVolume& volume, const model::HostVolume& row
) {
    if (auto step = row.stale_node_id.empty() ? std::nullopt : evaluate_users(row)) {
        return *step;
    }
    // The jobs do not depend on these steps, so a target that stays away does not block the rest.
    if (!row.stale_node_id.empty() && !has_stalled_for(kStoppedJobsGiveUpAfter)) {
        if (const std::string problem = node_problem(op_.target_id); !problem.empty()) {
            return stall(problem);
        }
        if (auto step =
                once("activate", call_node(op_.target_id, {protocol::VolumeStep::Activate, row}))) {
            return *step;
        }
        if (is_job_active(*snapshot_, row.namespace_, op_.job_id)) {
            return wait_for(fmt::format("job \"{}\" to exit", op_.job_id), kBackupJobExitsWithin);
        }
    }
    if (!row.stale_node_id.empty()) {
        model::HostVolume clean = row;
        clean.stale_node_id.clear();
        return write_rows({std::move(clean)});
    }
    add_operation_message(
        op_,
        {.text = fmt::format(
             "The volume \"{}\" is on node \"{}\"{}",
             row.name,
             op_.target_name,
             volume.was_empty ? ". It is empty, as it was at its last backup" : ""
         ),
         .namespace_ = row.namespace_,
         .job_id = op_.job_id}
    );
    for (const model::Node& node : snapshot_->nodes()) {
        if (has_rival_copy(node, row)) {
            note(
                fmt::format(
                    "Node \"{}\" has another copy of \"{}\" in {}, which may be newer. No job uses "
                    "it.",
                    node.name,
                    row.name,
                    node.host_volumes.at(row.name).path
                ),
                true
            );
        }
    }
    return end_restore(volume, model::operation_status::kComplete);
}

OperationStep OperationMachine::revert_restore(
    model::OperationVolume& volume, const model::HostVolume& row
) {
    if (row.node_id != op_.target_id || row.state != model::kVolumeRestoring) {
        if (auto step = evaluate_users(row)) {
            return *step;
        }
        return end_restore(volume, model::operation_status::kFailed);
    }
    if (const auto job = snapshot_->job(row.namespace_, op_.job_id);
        job != nullptr && !job->stop && job->status != "dead") {
        state::commands::JobDeregister command;
        command.namespace_ = job->namespace_;
        command.job_id = job->id;
        command.eval = job_evaluation(*job, "job-deregister", wall_, rng_);
        return propose(command);
    }
    const bool can_call =
        node_problem(op_.target_id).empty() && !has_stalled_for(kStoppedJobsGiveUpAfter);
    if (can_call && is_job_active(*snapshot_, row.namespace_, op_.job_id)) {
        return wait_for(fmt::format("job \"{}\" to exit", op_.job_id), kBackupJobExitsWithin);
    }
    // Without a path, the directory on the target may be an older copy instead of this restore's.
    if (can_call && !row.host_path.empty()) {
        if (auto step =
                once("discard", call_node(op_.target_id, {protocol::VolumeStep::Discard, row}))) {
            return *step;
        }
    }
    if (auto step = once("unschedule", step::MoveSchedule{volume.original, op_.target_id})) {
        return *step;
    }
    model::HostVolume back = volume.original;
    back.modify_index = row.modify_index;
    if (!results_.contains("discard")) {
        mark_superseded(back, op_.target_id);
    }
    return write_rows({std::move(back)});
}

OperationStep OperationMachine::end_restore(
    model::OperationVolume& volume, std::string_view status
) {
    volume.status = status;
    const std::string error = std::exchange(op_.error, "");
    if (status == model::operation_status::kFailed) {
        add_operation_message(
            op_,
            {.text = fmt::format(
                 "The volume \"{}\" was not restored: {}. Follow the advice above, or remove the "
                 "cause and try again: {}",
                 volume.original.name,
                 error.empty() ? "the restore was cancelled" : error,
                 restore_command(volume.original, op_.target_name)
             ),
             .warning = true,
             .namespace_ = volume.original.namespace_,
             .job_id = op_.job_id}
        );
    }
    return enter(Phase::Preparing);
}

}  // namespace nl::server
