#include "server/verdicts/verdicts.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/contain.h"
#include "base/fault_injection.h"
#include "base/in_progress.h"
#include "model/node_problems.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "server/backups/backup_jobs.h"
#include "server/nodes/connection_events.h"
#include "server/runs/job_items.h"
#include "server/verdicts/alloc_evidence.h"
#include "server/verdicts/job_evidence.h"
#include "server/verdicts/outages.h"
#include "server/verdicts/submissions.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server {
namespace {

model::Verdict verdict_from_observation(
    const verdicts::JobObservation& seen, const model::Job& job
) {
    const verdicts::StatusRule* status_rule = verdicts::matching_rule(seen.states);
    NL_ASSERT(status_rule != nullptr);
    model::Verdict out =
        verdict_of(*status_rule, seen.from(status_rule->source), {job.namespace_, job.id});
    out.until = seen.until.unix_ns;
    return out;
}

/// Uses the rule for a failed run, without its follow-up advice, which may not apply here.
model::Verdict verdict_from_failure(
    const verdicts::Evidence& evidence, const verdicts::StatusSubject& subject
) {
    const verdicts::StatusRule* status_rule = verdicts::matching_rule(verdicts::JobStates{
        .kind = verdicts::Kind::Batch, .life = verdicts::Life::Over, .run = verdicts::Run::Failed
    });
    NL_ASSERT(status_rule != nullptr);
    verdicts::StatusRule alone = *status_rule;
    alone.help = "{hint}";
    return verdict_of(alone, evidence, subject);
}

std::string_view run_status_of(const verdicts::JobObservation& seen, const model::Job& job) {
    using enum verdicts::Run;
    switch (seen.states.run) {
        case Succeeded:
            return "complete";
        case Failed:
            return seen.run.hint.cause == verdicts::Cause::NodeLost && !model::is_workflow(job)
                       ? "lost"
                       : "failed";
        case Stopped:
            return "stopped";
        case Going:
        case Paused:
        case Blocked:
        case Failing:
            return "running";
        case None:
            break;
    }
    return job.stop ? "stopped" : seen.states.life == verdicts::Life::Over ? "failed" : "";
}

verdicts::Contact contact_of(model::NodeStatus status) {
    switch (status) {
        case model::NodeStatus::Initializing:
            return verdicts::Contact::Initializing;
        case model::NodeStatus::Down:
            return verdicts::Contact::Down;
        case model::NodeStatus::Disconnected:
            return verdicts::Contact::Disconnected;
        case model::NodeStatus::Ready:
            break;
    }
    return verdicts::Contact::Ready;
}

/// Returns true if a later job has done what this failed backup job was to do.
bool is_backup_made_up(
    const state::Snapshot& state,
    const model::Job& job,
    const model::BackupOrder& order,
    WallTime now
) {
    // Volumes of one name on two nodes are different, unless the volume has left this job's node.
    const bool has_left = !backup_target_volume(state, job.namespace_, order);
    for (const state::JobRow& row :
         state.jobs(job.namespace_, backup_job_prefix(order.type, order.name))) {
        const model::Job& other = *row.job;
        const auto later = other.create_index > job.create_index && !other.periodic
                               ? backup_order(other)
                               : std::nullopt;
        if (!later || later->action != order.action ||
            (later->node_id != order.node_id && !has_left)) {
            continue;
        }
        // An archiver runs for as long as its database, and a later one has its own status.
        if (order.action == model::kArchiveWal ||
            verdicts::inspect_job(state, other, now, true).states.run == verdicts::Run::Succeeded) {
            return true;
        }
    }
    return false;
}

/// Users can neither edit a backup job nor run it again, so the usual advice does not apply.
std::optional<model::Verdict> backup_job_verdict(
    const state::Snapshot& state,
    const model::Job& job,
    const verdicts::JobObservation& seen,
    WallTime now
) {
    // clang-format off
    constexpr verdicts::StatusRule kMadeUp{verdicts::Cause::MadeUp, verdicts::Word::Finished, "it failed, but a later job has done its work"};
    constexpr verdicts::StatusRule kUnplaced{verdicts::Cause::NoRoom, verdicts::Word::Waiting, "{what}", "It starts once the volume's node is ready and eligible, and has restic. To cancel it: nomad-lite job stop -purge{namespace} {job}", verdicts::Source::Room, "explain"};
    constexpr verdicts::StatusRule kRepeatable{verdicts::Cause::RunFailed, verdicts::Word::Failed, "{what}", "{hint} Then try again: nomad-lite volume backup{namespace} {argument}"};
    constexpr verdicts::StatusRule kArchiver{verdicts::Cause::RunFailed, verdicts::Word::Failed, "{what}", "{hint} While the database runs, a new archiver starts within a minute."};
    constexpr verdicts::StatusRule kRestore{verdicts::Cause::RunFailed, verdicts::Word::Failed, "{what}", "{hint} Then repeat the restore, or dismiss this: nomad-lite job stop -purge{namespace} {job}"};
    constexpr verdicts::StatusRule kScrub{verdicts::Cause::RunFailed, verdicts::Word::Failed, "{what}", "{hint} The verification is repeated within an hour."};
    // clang-format on
    const bool has_failed = seen.states.run == verdicts::Run::Failed;
    const auto order = !job.periodic && (has_failed || seen.states.room == verdicts::Room::Lacking)
                           ? backup_order(job)
                           : std::nullopt;
    if (!order) {
        return std::nullopt;
    }
    const verdicts::StatusSubject subject{job.namespace_, job.id};
    if (!has_failed) {
        return verdict_of(kUnplaced, seen.room, subject);
    }
    if (is_backup_made_up(state, job, *order, now)) {
        return verdict_of(kMadeUp, seen.run, subject);
    }
    if (order->action == model::kScrubBackups) {
        return verdict_of(kScrub, seen.run, subject);
    }
    const bool is_of_path = order->action == model::kListFiles ||
                            order->action == model::kRestorePath ||
                            order->action == model::kExportPath;
    if (order->action == model::kArchiveWal || order->action == model::kRestoreBackup ||
        is_of_path) {
        return verdict_of(
            order->action == model::kArchiveWal ? kArchiver : kRestore, seen.run, subject
        );
    }
    verdicts::Evidence evidence = seen.run;
    evidence.hint.argument = (order->action == model::kBackUp ? "" : "-" + order->action + " ") +
                             verdicts::quote_hint_argument(order->name);
    return verdict_of(kRepeatable, evidence, subject);
}

/// The usual verdict describes one item, and advises editing a job file that a submission lacks.
void count_failed_items(
    const state::Snapshot& state, const model::Job& job, model::Verdict& verdict
) {
    // clang-format off
    constexpr verdicts::StatusRule kFailedItems{verdicts::Cause::RunFailed, verdicts::Word::Failed, "{what}", "Read why with `nomad-lite job logs{namespace} -failed {job}`. Then run only those items again: nomad-lite job submit{namespace} -resume {job}"};
    constexpr verdicts::StatusRule kUnfinishedItems{verdicts::Cause::RunStopped, verdicts::Word::Stopped, "{what}", "To run only those items: nomad-lite job submit{namespace} -resume {job}"};
    // clang-format on
    const bool has_ended_badly = verdict.word == verdicts::Word::Failed ||
                                 (verdict.word == verdicts::Word::Stopped && !job.stop);
    const model::Submission submission = model::submission_of(job);
    if (!has_ended_badly || !submission.is_submitted || !submission.is_array) {
        return;
    }
    const verdicts::StatusSubject subject{job.namespace_, job.id};
    const JobItems items = job_items(state, job, true, ListedItems::None);
    if (items.failed > 0) {
        // The name of the only step tells the user nothing.
        const std::string step = job.task_groups.front().name + " failed: ";
        verdict.reason = fmt::format(
            "{} of {} items failed; {}",
            items.failed,
            items.total,
            // Only formats text: the step is not named twice.
            verdict.reason.starts_with(step) ? "the last: " + verdict.reason.substr(step.size())
                                             : verdict.reason
        );
        verdict.help = verdict_of(kFailedItems, verdicts::Evidence{}, subject).help;
    } else if (items.stopped > 0 && items.succeeded > 0) {
        verdict.reason = fmt::format("{} of {} items did not finish", items.stopped, items.total);
        verdict.help = verdict_of(kUnfinishedItems, verdicts::Evidence{}, subject).help;
    }
}

/// Identifies a job's status in the crash record. The children of a job share their parent's, or
/// each new one could crash the server again.
Uuid status_id(const state::Snapshot& state, const std::string& ns, const std::string& job_id) {
    const auto job = state.job(ns, job_id);
    const std::string& root = job != nullptr && !job->parent_id.empty() ? job->parent_id : job_id;
    return Uuid::derived(Uuid{}, std::uint64_t{crc32c(ns)} << 32 | crc32c(root));
}

/// Lists, metrics and notifications cover all jobs, so a bug must affect only one job's status.
template <class Compute>
model::Verdict contained_verdict(const Uuid& id, const Compute& compute) {
    if (!ids_that_keep_crashing(WorkKind::Status).contains(id)) {
        const InProgress marker(WorkKind::Status, id);
        if (auto verdict = contain("status", [&compute] { return compute(); })) {
            return std::move(*verdict);
        }
    }
    verdicts::StatusRule unknown{};
    unknown.word = verdicts::Word::Degraded;
    unknown.cause = verdicts::Cause::InternalError;
    unknown.reason = "an internal error prevents computing the status";
    unknown.help = "This is a bug in nomad-lite. Please report it, with the server's log.";
    return verdict_of(unknown, verdicts::Evidence{}, {"", ""});
}

}  // namespace

model::Verdict job_verdict(
    const state::Snapshot& state, const model::Job& job, WallTime now, QueueAnswers* queue
) {
    return contained_verdict(status_id(state, job.namespace_, job.id), [&] {
        fault_point("status", job.id);
        const verdicts::JobObservation seen = verdicts::inspect_job(state, job, now, true, queue);
        if (auto verdict = backup_job_verdict(state, job, seen, now)) {
            return std::move(*verdict);
        }
        model::Verdict verdict = verdict_from_observation(seen, job);
        count_failed_items(state, job, verdict);
        if (verdict.word == verdicts::Word::Failed && is_failure_seen(state, job)) {
            verdict.problem = false;
            verdict.rank += verdicts::kWordCount;
        }
        return with_outages(state, job, now, std::move(verdict));
    });
}

RunVerdict run_verdict(
    const state::Snapshot& state,
    const model::Job& job,
    WallTime now,
    bool is_current,
    QueueAnswers* queue
) {
    RunVerdict out{};
    out.verdict = contained_verdict(status_id(state, job.namespace_, job.id), [&] {
        const verdicts::JobObservation seen =
            verdicts::inspect_job(state, job, now, is_current, queue);
        out.status = run_status_of(seen, job);
        return verdict_from_observation(seen, job);
    });
    return out;
}

bool has_own_verdict(const state::Snapshot& state, const model::Job& job) {
    return job.parent_id.empty() || state.job(job.namespace_, job.parent_id) == nullptr;
}

model::Verdict failure_verdict(const state::Snapshot& state, const state::AllocView& alloc) {
    return contained_verdict(status_id(state, alloc.namespace_(), alloc.job_id()), [&] {
        return verdict_from_failure(
            verdicts::failure_of(state, alloc), {alloc.namespace_(), alloc.job_id()}
        );
    });
}

model::Verdict failure_verdict(const state::Snapshot& state, const model::Deployment& deployment) {
    return contained_verdict(status_id(state, deployment.namespace_, deployment.job_id), [&] {
        return verdict_from_failure(
            verdicts::failure_of(state, deployment), {deployment.namespace_, deployment.job_id}
        );
    });
}

model::Verdict node_verdict(const model::Node& node) {
    using verdicts::Intake;
    verdicts::NodeStates states{.contact = contact_of(node.status)};
    verdicts::Evidence evidence;
    evidence.since = WallTime{seconds(node.status_updated_at).ns};
    WallTime changed;
    for (const auto& [name, driver] : node.drivers) {
        if (driver.detected && !driver.healthy) {
            states.drivers = verdicts::Drivers::Broken;
            evidence.what =
                fmt::format("driver {} is unhealthy: {}", name, driver.health_description);
            changed = driver.update_time;
        }
    }
    if (model::has_full_disk(node.attributes)) {
        states.drivers = verdicts::Drivers::DiskFull;
    }
    if (node.drain_strategy) {
        states.intake = Intake::Draining;
        changed = node.drain_strategy->started_at;
    } else if (node.scheduling_eligibility == model::NodeEligibility::Ineligible) {
        const bool is_drained = node.last_drain && node.last_drain->status == "complete";
        states.intake = is_drained ? Intake::Drained : Intake::Ineligible;
        changed =
            changed.is_zero() && !node.events.empty() ? node.events.back().timestamp : changed;
    }
    if (states.contact == verdicts::Contact::Ready && !changed.is_zero()) {
        evidence.since = changed;
    }
    if (const model::NodeEvent* lost = lost_connection(node)) {
        states.contact = verdicts::Contact::Lost;
        evidence.since = lost->timestamp;
    }
    const verdicts::StatusRule* status_rule = verdicts::matching_rule(states);
    NL_ASSERT(status_rule != nullptr);
    return verdict_of(*status_rule, evidence, {"", node.id.str()});
}

model::Verdict service_verdict(
    const state::Snapshot& state,
    std::span<const model::ServiceRegistration* const> instances,
    WallTime now
) {
    using verdicts::Checks;
    NL_ASSERT(!instances.empty());
    verdicts::Evidence worst;
    WallTime changed;
    WallTime until;
    std::int64_t failing = 0;
    std::int64_t passing = 0;
    const auto selected =
        std::ranges::find(instances, false, &model::ServiceRegistration::unhealthy);
    const auto holder =
        selected == instances.end() ? std::nullopt : state.alloc((*selected)->alloc_id);
    const bool is_filled_role =
        holder && verdicts::role_services(holder->job()).contains((*selected)->service_name);
    for (const model::ServiceRegistration* one : instances) {
        const auto alloc = state.alloc(one->alloc_id);
        auto found =
            alloc && !is_filled_role
                ? verdicts::failing_check_of(*alloc, one->service_name, one->unhealthy, {}, now)
                : std::nullopt;
        if (found) {
            until = verdicts::earlier(until, found->until);
            if (failing++ == 0 || found->since < worst.since) {
                worst = std::move(*found);
            }
            continue;
        }
        passing += one->unhealthy ? 0 : 1;
        if (alloc) {
            changed = std::max(changed, WallTime{alloc->modify_time()});
            until = one->unhealthy && !is_filled_role
                        ? verdicts::earlier(until, verdicts::pending_until(*alloc))
                        : until;
        }
    }
    const Checks checks = failing > 0 ? (passing > 0 ? Checks::SomeFail : Checks::AllFail)
                                      : (passing > 0 ? Checks::Passing : Checks::Pending);
    worst.share = verdicts::share_of(failing, std::ssize(instances), "instance");
    worst.since = failing > 0 ? worst.since : changed;
    worst.until = until;
    const verdicts::StatusRule* status_rule = verdicts::matching_rule(checks);
    NL_ASSERT(status_rule != nullptr);
    return verdict_of(*status_rule, worst, {instances[0]->namespace_, instances[0]->job_id});
}

const model::Deployment* failed_release(
    const state::Snapshot& state, const model::Job& job, WallTime now
) {
    const model::Deployment* newest = nullptr;
    const model::Deployment* rolled_back = nullptr;
    for (const model::Deployment& one : state.deployments_of_job(job.namespace_, job.id)) {
        if (one.job_create_index != job.create_index) {
            continue;
        }
        if (one.job_version == job.version &&
            (newest == nullptr || newest->create_index < one.create_index)) {
            newest = &one;
        }
        // Nomad's fixed phrase is a deployment's only record of its rollback (updates/rollback.cc).
        if (one.job_version + 1 == job.version && one.status == model::DeploymentStatus::Failed &&
            one.status_description.contains(" - rolling back to job version ") &&
            now < WallTime{one.modify_time} + kRollbackStatusDuration) {
            rolled_back = &one;
        }
    }
    const bool has_failed = newest != nullptr && newest->status == model::DeploymentStatus::Failed;
    return has_failed ? newest : rolled_back;
}

}  // namespace nl::server
