#include "state/commands/alloc.h"

#include "model/runs/steps.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/disk_records.h"
#include "state/apply/item_controls.h"
#include "state/apply/item_records.h"
#include "state/apply/item_sequences.h"
#include "state/apply/node_faults.h"
#include "state/apply/stop_proofs.h"
#include "state/commands/deployment.h"
#include "state/queries/replacements.h"

#include <set>
#include <utility>

namespace nl::state::commands {
namespace {

using model::AllocClientStatus;

void set_if(std::optional<bool>& place, const std::optional<bool>& value) {
    if (value.has_value()) {
        place = value;
    }
}

/// The first word of a node after it missed heartbeats is remembered on the node.
void note_contact(Applying& a, const Uuid& node_id) {
    const model::Node* node = a.tables().nodes.find<NodeById>({node_id});
    if (node != nullptr && node->last_missed_heartbeat_index > node->last_alloc_update_index) {
        model::Node copy = *node;
        copy.last_alloc_update_index = a.index();
        a.put_node(std::move(copy));
    }
}

/// For the later steps of the run that the allocation belongs to.
void keep_values(Applying& a, const model::AllocStatus& report, const AllocRow& row) {
    const model::Job& job = *row.origin->share->job;
    const auto owns = [&](const model::Run& run) {
        return run.job_id == job.id && run.namespace_ == job.namespace_;
    };
    for (const model::Run& run : a.tables().runs.owned<RunByJob>(
             JobOwnedKey::of(job.namespace_, job.id, Uuid{}),
             JobOwnedKey::of(job.namespace_, job.id, kLastUuid),
             owns
         )) {
        if (run.job_version == job.version && run.job_create_index == job.create_index) {
            model::StepValues values;
            values.run_id = run.id;
            values.step = row.origin->share->task_group().name;
            values.copy = row.name_index;
            values.values = report.values;
            a.put_step_values(std::move(values));
            return;
        }
    }
}

/// Returns true if the node reported this health before it learned that an update in place has
/// moved the allocation to a new deployment. Reports in old log entries name no job version.
bool is_health_outdated(const Applying& a, const model::AllocStatus& report, const AllocRow& row) {
    const Index judged = report.deployment_status->modify_index;
    if (judged == Index{} || judged == row.origin->share->job->job_modify_index ||
        feature_level(a.tables()) < kLevelOfVersionedHealth) {
        return false;
    }
    const auto* d = a.tables().deployments.find<DeploymentById>({row.origin->deployment_id});
    return d != nullptr && judged < d->job_spec_modify_index;
}

/// A node judges an allocation once, and repeats that in every report. Returns true if the servers
/// have found the allocation healthy since, and its deployment has ended.
bool is_health_overruled(const Applying& a, const model::AllocStatus& report, const AllocRow& row) {
    if (*report.deployment_status->healthy || !AllocView(row).healthy().value_or(false) ||
        row.origin->deployment_id.is_nil() ||
        feature_level(a.tables()) < kLevelOfRecoveredDeployments) {
        return false;
    }
    const auto* d = a.tables().deployments.find<DeploymentById>({row.origin->deployment_id});
    return d == nullptr || !model::is_active(d->status);
}

/// Whether somebody asks for the health that the node reports: a deployment, later steps, or who
/// moves others of the group when this one is healthy (for these it need not be told of failure).
bool is_health_kept(const Applying& a, const model::AllocStatus& report, const AllocRow& row) {
    if (!report.deployment_status || !report.deployment_status->healthy.has_value() ||
        is_health_outdated(a, report, row) || is_health_overruled(a, report, row)) {
        return false;
    }
    const model::TaskGroup& group = row.origin->share->task_group();
    const bool is_serving_step =
        !group.type.empty() && !model::runs_to_completion(*row.origin->share->job, group);
    return !row.origin->deployment_id.is_nil() || is_serving_step ||
           (*report.deployment_status->healthy && feature_level(a.tables()) >= kLevelOfHealth);
}

/// What the node says now, and the turn it was given if that is for what still waits.
Box<model::AllocRollout> rollout_after(
    const Box<model::AllocRollout>& old, const Box<model::AllocRollout>& said
) {
    Box<model::AllocRollout> now = said;
    if (now && old) {
        now->turned_at = old->turned_at;
        now->turn = old->turn == now->waiting ? old->turn : WallTime{};
    }
    return now;
}

/// Cancels a delayed evaluation that no allocation waits for. It would keep a finished job pending.
void cancel_unused_follow_up(Applying& a, const Uuid& id) {
    const model::Evaluation* eval = a.tables().evals.find<EvalById>({id});
    if (eval == nullptr || eval->status != model::EvalStatus::Pending || eval->wait_until <= a.time()) {
        return;
    }
    const auto owns = [&](const AllocRow& row) {
        const model::Job& job = *row.origin->share->job;
        return job.id == eval->job_id && job.namespace_ == eval->namespace_;
    };
    for (const AllocView alloc : a.tables().allocs.owned<AllocByJob>(
             JobOwnedKey::of(eval->namespace_, eval->job_id, Uuid{}),
             JobOwnedKey::of(eval->namespace_, eval->job_id, kLastUuid),
             owns
         )) {
        if (alloc.details().followup_eval_id == id) {
            return;
        }
    }
    model::Evaluation canceled = *eval;
    canceled.status = model::EvalStatus::Canceled;
    canceled.status_description = "allocs reconnected";
    a.put_eval(std::move(canceled));
}

/// An entry from below that level must be applied as it was then, which dropped the usage.
PackedStates packed_for_level(const Applying& a, const Map<model::TaskState>& reported) {
    if (feature_level(a.tables()) >= kItemRecordsLevel) {
        return PackedStates(reported);
    }
    Map<model::TaskState> tasks = reported;
    for (auto& [name, task] : tasks) {
        task.cpu_time = {};
        task.peak_memory_bytes = 0;
    }
    return PackedStates(tasks);
}

/// Adds the follow-up evaluation that the allocation no longer needs to `released`.
void take_report(
    Applying& a, const model::AllocStatus& report, const AllocRow& old, std::set<Uuid>& released
) {
    AllocRow row = old;
    AllocDetails details = all_details(old);
    const bool was_unknown = old.client == AllocClientStatus::Unknown;
    const bool is_unknown = report.client_status == AllocClientStatus::Unknown;
    if (was_unknown != is_unknown) {
        details.alloc_states.push_back(
            {0, std::string(model::to_string(report.client_status)), a.time()}
        );
    }
    if (was_unknown && !is_unknown && report.client_status != AllocClientStatus::Failed &&
        !details.followup_eval_id.is_nil() && feature_level(a.tables()) >= kLevelOfCanceledFollowUps) {
        released.insert(std::exchange(details.followup_eval_id, Uuid{}));
    }
    row.client = report.client_status;
    prove_by_report(row, report);
    set_client_description(row, details, report.client_description);
    row.task_states = packed_for_level(a, report.task_states);
    if (report.network_status) {
        details.network_status = report.network_status;
    }
    // Of a deployment the node knows only health and its time.
    if (is_health_kept(a, report, row)) {
        model::AllocDeploymentStatus& status = details.deployment_status.ensure();
        if (status.healthy != report.deployment_status->healthy) {
            status.healthy = report.deployment_status->healthy;
            status.timestamp = report.deployment_status->timestamp.is_zero()
                                   ? a.time()
                                   : report.deployment_status->timestamp;
            status.modify_index = a.index();
        }
    }
    details.rollout = rollout_after(details.rollout, report.rollout);
    if (!report.values.empty()) {
        keep_values(a, report, row);
    }
    set_details(row, std::move(details));
    row.modify_time = report.modify_time != 0 ? report.modify_time : a.time().unix_ns;
    const Uuid node = row.node->id;
    a.put_alloc(std::move(row), false);
    note_contact(a, node);
    if (report.disk_generation != 0) {
        record_reported_generation(a, report.alloc_id, report.disk_generation);
    }
}

/// Returns false if the request is dropped, because the allocation is already being replaced.
bool request_replacement(
    const Applying& a, const AllocView& alloc, AllocDetails& details, const TransitionItem& item
) {
    const bool is_requested = details.desired_transition.migrate.value_or(false);
    const WallTime content = details.rollout ? details.rollout->waiting : WallTime{};
    if (item.owner != model::ReplacementOwner::None) {
        if (is_requested || alloc.terminal()) {
            return false;
        }
        details.replacement = model::AllocReplacement{
            .pending = item.start_first,
            .content = content,
            .owner = item.owner,
            .owner_id = item.owner_id,
            .order = item.start_first ? model::ReplacementOrder::StartFirst
                                      : model::ReplacementOrder::StopFirst,
            .deadline = successor_deadline(alloc.group()),
            .create_index = a.index()
        };
    } else if (item.start_first) {
        if (!is_requested) {
            details.replacement = model::AllocReplacement{.pending = true, .content = content};
        }
    } else if (details.replacement && item.transition.migrate.has_value()) {
        // A drain's deadline and `alloc stop` do not wait for a successor.
        details.replacement->pending = false;
        if (is_open_replacement(details.replacement.get())) {
            details.replacement.reset();
        }
    }
    return true;
}

}  // namespace

Result<void> apply(Applying& a, const AllocClientUpdate& command) {
    a.expect_allocs(command.reports.size());
    std::set<Uuid> released;
    for (const model::AllocStatus& report : command.reports) {
        close_sequence(a, report);
        if (const AllocRow* old = a.alloc(report.alloc_id)) {
            record_node_fault(a, AllocView(*old), report);
            restart_requeued_item(a, AllocView(*old), report.client_status);
            take_report(a, report, *old, released);
            end_sequences_after_failure(a, report);
        }
    }
    for (const Uuid& id : released) {
        cancel_unused_follow_up(a, id);
    }
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

Result<void> apply(Applying& a, const AllocDesiredTransition& command) {
    for (const TransitionItem& item : command.items) {
        const AllocRow* old = a.alloc(item.alloc_id);
        if (old == nullptr) {
            continue;
        }
        if (item.requeue) {
            requeue_item(a, AllocView(*old));
            continue;
        }
        AllocRow row = *old;
        AllocDetails details = all_details(*old);
        if (!request_replacement(a, AllocView(*old), details, item)) {
            continue;
        }
        // Only `alloc stop` sets both. Drains and deployments each set one.
        if (item.transition.migrate.has_value() && item.transition.reschedule.has_value()) {
            prove_by_operator(a.tables(), row);
        }
        model::DesiredTransition& wish = details.desired_transition;
        set_if(wish.migrate, item.transition.migrate);
        set_if(wish.reschedule, item.transition.reschedule);
        set_if(wish.force_reschedule, item.transition.force_reschedule);
        set_if(wish.no_shutdown_delay, item.transition.no_shutdown_delay);
        set_if(wish.migrate_disable_placement, item.transition.migrate_disable_placement);
        set_if(wish.abandon_disk, item.transition.abandon_disk);
        set_details(row, std::move(details));
        row.modify_time = a.time().unix_ns;
        // A wish to the scheduler; the node learns of what comes of it.
        a.put_alloc(std::move(row), false);
    }
    for (const model::Evaluation& eval : command.evals) {
        a.put_eval(eval);
    }
    return {};
}

}  // namespace nl::state::commands
