// Stores jobs with their versions and summaries, and derives each job's status.
#include "model/runs/submitter.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/disk_records.h"
#include "state/apply/item_records.h"
#include "state/apply/stored_inputs.h"
#include "state/apply/version_values.h"
#include "state/command.h"
#include "state/commands/settings.h"
#include "state/containers/row_of.h"
#include "state/queries/job_switches.h"

#include <type_traits>
#include <utility>
#include <vector>

namespace nl::state {
namespace {

constexpr std::string_view kPending = "pending";
constexpr std::string_view kRunning = "running";
constexpr std::string_view kDead = "dead";

/// Returns true if the job's status depends only on whether it is stopped, not on its allocations.
bool always_runs(const model::Job& job) {
    return job.type == "system" || job.periodic || (job.parameterized_job && !job.dispatched);
}

void remove_deployments_of(Applying& a, const model::Job& job) {
    const auto owns = [&](const model::Deployment& row) {
        return row.namespace_ == job.namespace_ && row.job_id == job.id;
    };
    std::vector<Uuid> deployments;
    for (const model::Deployment& one : a.tables().deployments.owned<DeploymentByJob>(
             JobOwnedKey::of(job.namespace_, job.id, Uuid{}),
             JobOwnedKey::of(job.namespace_, job.id, kLastUuid),
             owns
         )) {
        deployments.push_back(one.id);
    }
    for (const Uuid& deployment : deployments) {
        a.remove_deployment(deployment);
    }
}

/// Removes all rows that belong to a job.
void remove_rows_about(Applying& a, const model::Job& job) {
    Tables& t = a.tables();
    const auto erase = [&a](TableId which, auto& table, Slot slot) {
        if (slot != kNoSlot) {
            a.touch(which);
            table.erase(a.heap(), slot);
        }
    };
    const std::string& ns = job.namespace_;
    const JobKey first{ns, job.id, 0};
    const JobKey last{ns, job.id, UINT64_MAX};
    for (const Slot slot : t.job_versions.range<VersionById>(first, last).slots()) {
        erase(TableId::JobVersions, t.job_versions, slot);
    }
    for (const Slot slot : t.job_submissions.range<SubmissionById>(first, last).slots()) {
        erase(TableId::JobSubmissions, t.job_submissions, slot);
    }
    for (const Slot slot :
         t.scaling_policies.range<PolicyByJob>({ns, job.id, {}}, {ns, job.id, kLastText}).slots()) {
        Change& gone = a.note(TableId::ScalingPolicies, Change::Kind::Delete);
        gone.namespace_ = ns;
        gone.job_id = job.id;
        gone.key = t.scaling_policies.at(slot)->id;
        t.scaling_policies.erase(a.heap(), slot);
    }
    // Since feature level 7 only a purge removes claims. A stopped job that is collected and then
    // registered again must return to its data.
    const bool keeps_claims = a.effects().command == CommandType::JobsReap &&
                              job.type == "service" && feature_level(t) >= kLevelOfDefaultClaims;
    std::vector<Slot> own_claims;
    const auto claims = t.host_volume_claims.all<HostVolumeClaimById>();
    for (auto it = claims.begin(); it != claims.end(); ++it) {
        if (!keeps_claims && (*it).namespace_ == ns && (*it).job_id == job.id) {
            own_claims.push_back(it.slot());
        }
    }
    for (const Slot slot : own_claims) {
        a.note(TableId::HostVolumeClaims, Change::Kind::Delete).key =
            t.host_volume_claims.at(slot)->id;
        t.host_volume_claims.erase(a.heap(), slot);
    }
    release_disks_of(a, job);
    prune_value_sets(a, ns, job.id);
    if (prune_inputs(a, ns, job.id)) {
        drop_excess_records(a, ns, job.id);
    }
    commands::VariableApply environment{.op = commands::VariableOp::Delete};
    environment.variable.meta.namespace_ = ns;
    environment.variable.meta.path = model::environment_path(job.id);
    // Only a lock could prevent this, and no request can lock that path.
    static_cast<void>(commands::apply(a, environment));
    commands::VariableApply maintenance{.op = commands::VariableOp::Delete};
    maintenance.variable.meta.namespace_ = kMaintenanceNamespace;
    maintenance.variable.meta.path = maintenance_path(ns, job.id);
    static_cast<void>(commands::apply(a, maintenance));
    const TextKey key{ns, job.id, {}};
    erase(
        TableId::JobSummaries, t.job_summaries, t.job_summaries.slot_of<SummaryById>({ns, job.id})
    );
    erase(TableId::ScalingEvents, t.scaling_events, t.scaling_events.slot_of<EventsById>(key));
    erase(
        TableId::PeriodicLaunches, t.periodic_launches, t.periodic_launches.slot_of<LaunchById>(key)
    );
}

}  // namespace

Applying::JobMark& Applying::mark_job(std::string_view ns, std::string_view id) {
    return jobs_[{std::string(ns), std::string(id)}];
}

std::shared_ptr<const model::Job> Applying::put_job(model::Job job) {
    const Slot known = tables_.jobs.slot_of<JobByName>({job.namespace_, job.id});
    const bool created = known == kNoSlot;
    if (created) {
        job.create_index = index();
        // finish() computes the final status.
        job.status = always_runs(job) ? (job.stop ? kDead : kRunning) : kPending;
    } else {
        const model::Job& old = *tables_.jobs.at(known)->job;
        job.create_index = old.create_index;
        job.status = old.status;
    }
    job.modify_index = index();
    Change& change = note(TableId::Jobs, created ? Change::Kind::Create : Change::Kind::Update);
    change.namespace_ = job.namespace_;
    change.key = job.id;
    change.job_id = job.id;
    mark_job(job.namespace_, job.id).noted = true;
    auto row = row_of(JobRow{std::make_shared<const model::Job>(std::move(job))});
    std::shared_ptr<const model::Job> stored = row->job;
    uses_.job(*stored, 1);
    if (created) {
        tables_.jobs.insert(heap_, std::move(row));
        count_child(*stored, {}, stored->status);
    } else {
        uses_.job(*tables_.jobs.at(known)->job, -1);
        tables_.jobs.replace(heap_, known, std::move(row));
    }
    return stored;
}

void Applying::remove_job(std::string_view ns, std::string_view id) {
    const Slot slot = tables_.jobs.slot_of<JobByName>({ns, id});
    if (slot == kNoSlot) {
        return;
    }
    const std::shared_ptr<const model::Job> job = tables_.jobs.at(slot)->job;
    if (job->status != kDead) {
        count_child(*job, job->status, kDead);
    }
    remove_deployments_of(*this, *job);
    Change& change = note(TableId::Jobs, Change::Kind::Delete);
    change.namespace_ = job->namespace_;
    change.key = job->id;
    change.job_id = job->id;
    uses_.job(*job, -1);
    tables_.jobs.erase(heap_, slot);
    alloc_job_ = {};
    jobs_.erase({job->namespace_, job->id});
    summaries_.erase({job->namespace_, job->id});
    remove_rows_about(*this, *job);
}

void Applying::put_job_version(std::shared_ptr<const model::Job> job) {
    JobVersionRow row{job, {}};
    for (std::uint32_t group = 0; group < job->task_groups.size(); ++group) {
        row.groups.push_back(make_group_share(job, group));
    }
    const JobKey key{job->namespace_, job->id, job->version};
    const Slot known = tables_.job_versions.slot_of<VersionById>(key);
    if (known != kNoSlot) {
        const JobVersionRow& old = *tables_.job_versions.at(known);
        row.reused = old.reused;
        const bool is_first_amendment = old.submitted == Index{} &&
                                        old.job->job_modify_index != job->job_modify_index &&
                                        feature_level(tables_) >= kItemRecordsLevel;
        row.submitted = is_first_amendment ? old.job->job_modify_index : old.submitted;
    }
    Change& change =
        note(TableId::JobVersions, known == kNoSlot ? Change::Kind::Create : Change::Kind::Update);
    change.namespace_ = job->namespace_;
    change.key = job->id;
    change.job_id = job->id;
    tables_.job_versions.put(heap_, known, std::move(row));
}

std::shared_ptr<const GroupShare> Applying::share(
    std::string_view ns, std::string_view job, std::uint64_t version, std::string_view group
) const {
    const JobVersionRow* row = tables_.job_versions.find<VersionById>({ns, job, version});
    if (row != nullptr) {
        for (const auto& share : row->groups) {
            if (share->task_group().name == group) {
                return share;
            }
        }
    }
    return nullptr;
}

std::string Applying::status_of(const model::Job& job, bool eval_deleted) {
    if (always_runs(job)) {
        return std::string(job.stop ? kDead : kRunning);
    }
    if (!job.stop && has_open_run(job)) {
        // A queued run has no evaluation yet.
        const auto is_own = [&](const model::Evaluation& eval) {
            return eval.job_id == job.id && eval.namespace_ == job.namespace_;
        };
        const bool waits = tables_.evals
                               .owned<EvalByJob>(
                                   JobOwnedKey::of(job.namespace_, job.id, Uuid{}),
                                   JobOwnedKey::of(job.namespace_, job.id, kLastUuid),
                                   is_own
                               )
                               .empty();
        const bool has_turn = job.dispatched || job.backfill_parallel > 0;
        return std::string(waits && has_turn ? kPending : kRunning);
    }
    // The summary usually suffices, which avoids scanning the allocations.
    if (const model::JobSummary* sums = summary(job.namespace_, job.id)) {
        for (const auto& [group, sum] : sums->summary) {
            if (sum.starting + sum.running + sum.unknown > 0) {
                return std::string(kRunning);
            }
        }
    }
    bool any = eval_deleted;
    const auto owns = [&](const auto& row) {
        if constexpr (std::is_same_v<std::remove_cvref_t<decltype(row)>, AllocRow>) {
            const model::Job& other = *row.origin->share->job;
            return other.id == job.id && other.namespace_ == job.namespace_;
        } else {
            return row.job_id == job.id && row.namespace_ == job.namespace_;
        }
    };
    const auto low = JobOwnedKey::of(job.namespace_, job.id, Uuid{});
    const auto high = JobOwnedKey::of(job.namespace_, job.id, kLastUuid);
    for (const model::Deployment& one :
         tables_.deployments.owned<DeploymentByJob>(low, high, owns)) {
        if (model::is_active(one.status)) {
            return std::string(kRunning);
        }
    }
    for (const AllocView alloc : tables_.allocs.owned<AllocByJob>(low, high, owns)) {
        any = true;
        if (!alloc.client_terminal()) {
            return std::string(kRunning);
        }
    }
    if (!tables_.evals.owned<UnfinishedEvalByJob>(low, high, owns).empty()) {
        return std::string(kPending);
    }
    any = any || !tables_.evals.owned<EvalByJob>(low, high, owns).empty();
    return std::string(any ? kDead : kPending);
}

void Applying::set_status(const JobName& name, const JobMark& mark) {
    const Slot slot = tables_.jobs.slot_of<JobByName>({name.first, name.second});
    if (slot == kNoSlot) {
        return;
    }
    const std::shared_ptr<const model::Job> old = tables_.jobs.at(slot)->job;
    std::string status = status_of(*old, mark.eval_deleted);
    if (status == old->status) {
        return;
    }
    count_child(*old, old->status, status);
    auto job = std::make_shared<model::Job>(*old);
    job->status = std::move(status);
    job->modify_index = index();
    uses_.job(*old, -1);
    uses_.job(*job, 1);
    tables_.jobs.replace(heap_, slot, row_of(JobRow{std::move(job)}));
    touch(TableId::Jobs);
    if (!mark.noted) {
        Change& change = note(TableId::Jobs, Change::Kind::Update);
        change.namespace_ = name.first;
        change.key = name.second;
        change.job_id = name.second;
    }
}

void Applying::count_child(
    const model::Job& child, std::string_view before, std::string_view after
) {
    if (child.parent_id.empty()) {
        return;
    }
    model::JobSummary* sums = summary(child.namespace_, child.parent_id);
    if (sums == nullptr) {
        return;
    }
    model::JobChildrenSummary& children = sums->children.ensure();
    const auto count = [&children](std::string_view status) -> std::int64_t& {
        return status == kPending ? children.pending
                                  : (status == kRunning ? children.running : children.dead);
    };
    if (!before.empty() && count(before) > 0) {
        --count(before);
    }
    ++count(after);
}

model::JobSummary* Applying::summary(std::string_view ns, std::string_view job) {
    JobName name{std::string(ns), std::string(job)};
    const auto working = summaries_.find(name);
    if (working != summaries_.end()) {
        return &working->second;
    }
    const model::JobSummary* stored = tables_.job_summaries.find<SummaryById>({ns, job});
    if (stored == nullptr) {
        return nullptr;
    }
    return &summaries_.emplace(std::move(name), *stored).first->second;
}

model::JobSummary& Applying::make_summary(const model::Job& job) {
    model::JobSummary* sums = summary(job.namespace_, job.id);
    if (sums == nullptr) {
        model::JobSummary fresh;
        fresh.namespace_ = job.namespace_;
        fresh.job_id = job.id;
        fresh.create_index = job.create_index;
        sums = &summaries_.emplace(JobName{job.namespace_, job.id}, std::move(fresh)).first->second;
    }
    for (const model::TaskGroup& group : job.task_groups) {
        sums->summary.try_emplace(group.name);
    }
    if (job.periodic || job.parameterized_job) {
        sums->children.ensure();
    }
    return *sums;
}

}  // namespace nl::state
