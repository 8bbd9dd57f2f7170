#include "sched/reconcile/versions.h"

#include "model/allocation/instance_data.h"
#include "model/runs/steps.h"
#include "sched/reconcile/reconcile.h"
#include "sched/reconcile/update_kind.h"
#include "state/commands/job.h"
#include "state/snapshot.h"

#include <algorithm>

namespace nl::sched {
namespace {

/// A scaling event is written by the same log entry as the version that it creates.
bool was_created_by_scaling(const state::Snapshot& snapshot, const model::Job& job) {
    const state::ScalingEventsRow* events = snapshot.scaling_events(job.namespace_, job.id);
    return events != nullptr && std::ranges::any_of(events->groups, [&](const auto& group) {
               return std::ranges::any_of(group.second, [&](const model::ScalingEvent& event) {
                   return event.create_index == job.job_modify_index;
               });
           });
}

bool runs_version(const ExistingAlloc& alloc, const model::Job& version) {
    return alloc.job->version == version.version && alloc.job->create_index == version.create_index;
}

const model::DeploymentState* group_state(const model::Deployment* d, const std::string& group) {
    if (d == nullptr) {
        return nullptr;
    }
    const auto at = d->task_groups.find(group);
    return at == d->task_groups.end() ? nullptr : &at->second;
}

/// Returns true if a run can succeed without one of its steps.
bool may_skip_steps(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return !group.when.empty() || !group.each.is_null() || group.reuse.ns != 0 ||
               std::ranges::count(group.after, "failed", &model::Dependency::until) > 0;
    });
}

bool is_unpromoted(const model::DeploymentState& state) {
    return state.desired_canaries > 0 && !state.promoted;
}

}  // namespace

bool same_release(const model::Job& a, const model::Job& b) {
    if (a.task_groups.size() != b.task_groups.size()) {
        return false;
    }
    model::Job copy = a;
    copy.stop = b.stop;
    for (std::size_t g = 0; g < copy.task_groups.size(); ++g) {
        model::TaskGroup& group = copy.task_groups[g];
        const model::TaskGroup& other = b.task_groups[g];
        group.count = other.count;
        group.scaling = other.scaling;
        for (std::size_t t = 0; t < std::min(group.tasks.size(), other.tasks.size()); ++t) {
            group.tasks[t].scaling_policies = other.tasks[t].scaling_policies;
        }
    }
    return !state::commands::spec_changed(copy, b);
}

JobHistory read_history(const state::Snapshot& snapshot, const model::Job* job) {
    JobHistory history;
    if (job == nullptr || job->stop || (job->type != "service" && job->type != "system")) {
        return history;
    }
    history.is_approved = job->stable;
    for (const state::JobVersionRow& row : snapshot.job_versions(job->namespace_, job->id)) {
        if (row.job->version < job->version) {
            history.older.push_back(row.job.get());
        }
    }
    std::ranges::reverse(history.older);
    const model::Deployment* latest = nullptr;
    for (const model::Deployment& d : snapshot.deployments_of_job(job->namespace_, job->id)) {
        history.deployments.push_back(&d);
        latest = latest == nullptr || latest->create_index < d.create_index ? &d : latest;
    }
    const bool failed = latest != nullptr && latest->status == model::DeploymentStatus::Failed;
    const bool has_canaries = std::ranges::any_of(job->task_groups, [](const auto& group) {
        return group.update && group.update->canary > 0;
    });
    // Comparing specifications copies the job, which a plain rolling update does not need.
    if (history.is_approved || (!failed && !has_canaries)) {
        return history;
    }
    history.is_approved = std::ranges::any_of(history.older, [&](const model::Job* version) {
        return version->stable && same_release(*version, *job);
    });
    history.inherits_failure =
        failed && !history.is_approved && was_created_by_scaling(snapshot, *job) &&
        std::ranges::any_of(history.older, &model::Job::stable) &&
        std::ranges::any_of(history.older, [&](const model::Job* version) {
            return version->version == latest->job_version && same_release(*version, *job);
        });
    return history;
}

model::Deployment inherited_failure(const model::Job& job, const model::Deployment& failed) {
    model::Deployment d = new_deployment(job, failed.eval_priority);
    d.task_groups = failed.task_groups;
    d.status = model::DeploymentStatus::Failed;
    d.may_recover = failed.may_recover;
    d.status_description =
        "Failed before it was scaled - new instances run the last approved job version";
    return d;
}

bool updates_in_steps(const model::Job& job, const model::TaskGroup& group) {
    return group.update && group.update->max_parallel > 0 &&
           (job.type == "system" ||
            (job.type == "service" && !model::runs_to_completion(job, group)));
}

GroupVersions::GroupVersions(
    const model::Job& job,
    const model::TaskGroup& group,
    const JobHistory& history,
    std::span<const ExistingAlloc* const> allocs,
    const Rollout& rollout
)
    : job_(job), group_(group), history_(history), allocs_(allocs) {
    const model::DeploymentState* state = group_state(rollout.deployment, group.name);
    bool is_gated = false;
    if (updates_in_steps(job, group)) {
        has_failed_ = rollout.deployment != nullptr && !history.is_approved &&
                      rollout.deployment->status == model::DeploymentStatus::Failed;
        // A rollback needs no approval, and has canaries only to keep the service available.
        const bool starts_beside = rollout.has_serving_outdated && !job.stable &&
                                   rollout.deployment == nullptr &&
                                   !model::has_single_writer_data(group);
        is_gated = state != nullptr
                       ? is_unpromoted(*state)
                       : group.update->canary > 0 && group.count > 0 && !rollout.skips_canaries &&
                             (!history.is_approved || starts_beside);
    }
    if (!has_failed_ && !is_gated && !rollout.waits) {
        return;
    }
    find_baseline();
    // Before there is a deployment, canaries are needed if the version changes the tasks, whether
    // or not an instance of the baseline happens to be running.
    needs_canaries_ =
        is_gated && (state != nullptr || rollout.has_outdated ||
                     (baseline_ != nullptr && needs_trial(*baseline_, job, group.name)));
    is_held_ = has_failed_ || needs_canaries_ || rollout.waits;
}

const model::Job* GroupVersions::version_for(
    std::uint32_t name_index, const ExistingAlloc* previous
) const {
    if (!is_held_ || baseline_ == nullptr) {
        return &job_;
    }
    const bool is_forced = previous != nullptr && previous->reschedule &&
                           previous->client == model::AllocClientStatus::Failed;
    // An operator may ask for another attempt, and one failed version is no better than another.
    const bool keeps_version = is_forced || !has_fallback();
    if (keeps_version || keeps_data()) {
        const model::Job* last = last_version(name_index, previous);
        // A newer version may have migrated the data, so only a revert downgrades the instance.
        if (last != nullptr && (keeps_version || last->version > baseline_->version)) {
            return last;
        }
    }
    return baseline_;
}

bool GroupVersions::has_approved_tasks(const model::Job& version) const {
    return history_.is_approved ||
           (trust_ == Trust::Proven && !needs_replacement(*baseline_, version, group_.name));
}

bool GroupVersions::keeps_data() const {
    const auto& disk = group_.ephemeral_disk;
    return (disk && (disk->sticky || disk->migrate)) ||
           std::ranges::any_of(group_.volumes, [](const auto& v) { return !v.second.read_only; });
}

std::int64_t GroupVersions::count() const {
    if (!needs_canaries_) {
        return group_.count;
    }
    // The count that was last set by scaling, or else the baseline's, is the approved one.
    for (std::size_t i = 0; baseline_ != nullptr; ++i) {
        const model::TaskGroup* group = find_group(*versions_[i], group_.name);
        if (versions_[i] == baseline_) {
            return std::max(group_.count, group->count);
        }
        const model::TaskGroup* before = find_group(*versions_[i + 1], group_.name);
        if (group != nullptr && before != nullptr && group->count != before->count &&
            same_release(*versions_[i], *versions_[i + 1])) {
            return std::max(group_.count, group->count);
        }
    }
    return group_.count;
}

const model::Deployment* GroupVersions::deployment_of(const model::Job& version) const {
    const model::Deployment* latest = nullptr;
    for (const model::Deployment* d : history_.deployments) {
        if (d->job_version == version.version &&
            (latest == nullptr || latest->create_index < d->create_index)) {
            latest = d;
        }
    }
    return latest;
}

bool GroupVersions::was_rejected(const model::Job& version) const {
    return std::ranges::any_of(versions_, [&](const model::Job* other) {
        const model::Deployment* d = deployment_of(*other);
        return other->version >= version.version && group_state(d, group_.name) != nullptr &&
               d->status == model::DeploymentStatus::Failed &&
               (other == &version || same_release(*other, version));
    });
}

GroupVersions::Trust GroupVersions::trust_in(const model::Job& version, bool must_be_live) const {
    bool ran = false;
    bool served = false;
    for (const ExistingAlloc* alloc : allocs_) {
        const bool is_live =
            alloc->desired == model::AllocDesiredStatus::Run && !model::is_terminal(alloc->client);
        if (!alloc->canary && runs_version(*alloc, version) && (is_live || !must_be_live)) {
            ran = true;
            served |= alloc->healthy.value_or(alloc->deployment_id.is_nil());
        }
    }
    if (!ran && must_be_live) {
        return Trust::None;
    }
    // A workflow becomes stable even if the group's step was skipped.
    if (version.stable && (ran || !may_skip_steps(version))) {
        return Trust::Proven;
    }
    const model::DeploymentState* state = group_state(deployment_of(version), group_.name);
    if ((state != nullptr && is_unpromoted(*state)) || was_rejected(version)) {
        return ran ? Trust::Rejected : Trust::None;
    }
    if (served || (state != nullptr && state->promoted)) {
        return Trust::Proven;
    }
    return ran ? Trust::Untested : Trust::None;
}

void GroupVersions::find_baseline() {
    versions_.push_back(&job_);
    versions_.insert(versions_.end(), history_.older.begin(), history_.older.end());
    bool interrupted = false;
    // Stopping a job and running a changed one must not bring back what ran before the stop.
    bool restarted_changed = false;
    for (std::size_t i = 0; i < versions_.size() && trust_ != Trust::Proven; ++i) {
        const model::Job& version = *versions_[i];
        const model::TaskGroup* group = find_group(version, group_.name);
        if (version.stop || group == nullptr || group->count == 0) {
            interrupted = true;
            restarted_changed |= i > 0 && !same_release(version, *versions_[i - 1]);
        } else if (const Trust trust = trust_in(version, restarted_changed); trust > trust_) {
            baseline_ = &version;
            trust_ = trust;
            was_interrupted_ = interrupted;
        }
    }
}

const model::Job* GroupVersions::last_version(
    std::uint32_t name_index, const ExistingAlloc* previous
) const {
    const ExistingAlloc* last = previous;
    // The instances of a system job are told apart by node, not by index.
    const bool by_index = previous == nullptr && job_.type == "service";
    if (by_index) {
        for (const ExistingAlloc* alloc : allocs_) {
            if (!alloc->canary && alloc->name_index == name_index &&
                (last == nullptr || last->create_index < alloc->create_index)) {
                last = alloc;
            }
        }
    }
    const auto found = std::ranges::find_if(versions_, [&](const model::Job* version) {
        if (last != nullptr) {
            return !last->canary && runs_version(*last, *version);
        }
        // The allocation was garbage-collected. Assume that it got every version that went past
        // its canaries.
        const model::DeploymentState* state = group_state(deployment_of(*version), group_.name);
        return by_index && keeps_data() && state != nullptr && !is_unpromoted(*state) &&
               state->placed_allocs > 0 && name_index < state->desired_total;
    });
    return found == versions_.end() ? nullptr : *found;
}

}  // namespace nl::sched
