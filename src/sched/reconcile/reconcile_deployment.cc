// Deployments: when one begins and ends, how large a step an update may take, and canaries until
// they are promoted or given up.
#include "sched/reconcile/reconciler.h"

#include <algorithm>
#include <utility>

namespace nl::sched {

void Reconciler::close_old_deployments() {
    const model::Deployment* d = in_.deployment;
    if (d == nullptr) {
        waits_for_turn_ = in_.in_turn;
        return;
    }
    const bool active = model::is_active(d->status);
    if (in_.job == nullptr || in_.job->stop) {
        if (active) {
            update_deployment(DeploymentStatus::Cancelled, "Cancelled because job is stopped");
        }
        return;
    }
    if (d->job_create_index != in_.job->create_index || d->job_version != in_.job->version) {
        if (active) {
            update_deployment(DeploymentStatus::Cancelled, "Cancelled due to newer version of job");
        }
        waits_for_turn_ = in_.in_turn;
        if (in_.history.inherits_failure && !in_.in_turn) {
            out_.new_deployment = inherited_failure(*in_.job, *d);
            deployment_ = d;
        }
        return;
    }
    waits_for_turn_ = d->status == DeploymentStatus::Pending;
    if (model::is_in_place(d->status) || d->status == DeploymentStatus::Cancelled) {
        return;
    }
    deployment_ = d;
}

void Reconciler::update_deployment(DeploymentStatus status, std::string description) {
    out_.deployment_updates.push_back({in_.deployment->id, status, std::move(description)});
}

void Reconciler::finish_deployment() {
    if (deployment_ == nullptr || !model::is_active(deployment_->status) || waits_for_turn_) {
        return;
    }
    for (const auto& [name, state] : deployment_->task_groups) {
        if (passed_over_.contains(name)) {
            continue;
        }
        const auto needed = std::max(state.desired_total, state.desired_canaries);
        const bool promoted = state.desired_canaries == 0 || state.promoted;
        if (state.healthy_allocs < needed || !promoted) {
            return;
        }
    }
    if (in_.in_turn) {
        update_deployment(DeploymentStatus::Blocked, std::string(kWaitsForOthers));
    } else {
        update_deployment(DeploymentStatus::Successful, "Deployment completed successfully");
    }
}

std::size_t Reconciler::step_limit(const model::TaskGroup& group, const Sorted& sorted) const {
    auto limit = group.update->max_parallel;
    if (deployment_ == nullptr) {
        return static_cast<std::size_t>(limit);
    }
    for (const auto* list : {&sorted.keep, &sorted.reschedule}) {
        for (const Alloc* alloc : *list) {
            if (alloc->deployment_id != deployment_->id) {
                continue;
            }
            if (alloc->healthy.has_value() && !*alloc->healthy) {
                return 0;
            }
            if (!alloc->healthy.has_value()) {
                --limit;
            }
        }
    }
    return static_cast<std::size_t>(std::max<std::int64_t>(limit, 0));
}

std::size_t Reconciler::spare_ones(bool (*counts)(const Alloc&), const GroupPass& pass) {
    std::int64_t serving = 0;
    for (const auto* list : {&pass.sorted.keep, &pass.canaries}) {
        serving += std::ranges::count_if(*list, [&](const Alloc* a) { return counts(*a); });
    }
    const auto needed =
        static_cast<std::int64_t>(pass.places.count) - pass.group.update->max_parallel;
    return static_cast<std::size_t>(std::max<std::int64_t>(serving - needed, 0));
}

Reconciler::Allocs Reconciler::take_canaries(GroupPass& pass) {
    const model::DeploymentState* state = pass.state;
    Sorted& sorted = pass.sorted;
    GroupChanges& changes = pass.changes;
    Allocs current;
    const bool promoted = deployment_ != nullptr && state != nullptr && state->promoted;
    if (promoted) {
        stop_replaced_by_canaries(sorted, changes);
    }
    // Trials stand beside the count, whatever becomes of them: none may take the name of an
    // allocation that serves.
    const auto is_ours = [&](const Alloc& alloc) {
        return alloc.canary && state != nullptr && !promoted &&
               alloc.deployment_id == deployment_->id;
    };
    // Promotion makes a canary an allocation like the others: one that still is a canary was
    // never promoted, and of another deployment it never will be.
    const auto is_trial = [](const Alloc& alloc) { return alloc.canary; };
    const bool over = deployment_ != nullptr && deployment_->status == DeploymentStatus::Failed;
    const auto end = [&](const Alloc& alloc, std::string_view why) {
        stop(alloc, why);
        ++changes.counts.stop;
    };
    std::erase_if(sorted.reschedule, [&](const Alloc* alloc) {
        if (is_ours(*alloc) && !over) {
            place(changes, rescheduled(*alloc, pass));
            ++changes.counts.reschedule_now;
            ++changes.counts.place;
            current.push_back(alloc);
        }
        return is_trial(*alloc);
    });
    std::erase_if(sorted.migrate, [&](const Alloc* alloc) {
        if (is_trial(*alloc)) {
            end(*alloc, kStoppedByMigration);
        }
        return is_trial(*alloc);
    });
    for (Allocs* list : {&sorted.lost, &sorted.replaced}) {
        std::erase_if(*list, [&](const Alloc* alloc) {
            if (is_trial(*alloc)) {
                mark_lost(*alloc);
                ++changes.counts.stop;
            }
            return is_trial(*alloc);
        });
    }
    for (Allocs* list : {&sorted.keep, &sorted.unknown}) {
        std::erase_if(*list, [&](const Alloc* alloc) {
            if (!is_trial(*alloc)) {
                return false;
            }
            const bool failed = alloc->client == AllocClientStatus::Failed;
            if (is_ours(*alloc) && !over && (failed || !is_finished(*alloc))) {
                // A failed one holds its place until it may be tried again.
                current.push_back(alloc);
                ++changes.counts.ignore;
            } else if (!is_finished(*alloc)) {
                end(*alloc, kStoppedByUpdate);
            }
            return true;
        });
    }
    return current;
}

void Reconciler::stop_replaced_by_canaries(Sorted& sorted, GroupChanges& changes) {
    std::set<std::uint32_t> promoted;
    for (const Alloc* alloc : sorted.keep) {
        if (alloc->canary && alloc->deployment_id == deployment_->id && !is_finished(*alloc)) {
            promoted.insert(alloc->name_index);
        }
    }
    std::erase_if(sorted.keep, [&](const Alloc* alloc) {
        const bool replaced = promoted.contains(alloc->name_index) &&
                              !same_version(*alloc, *in_.job) && !is_finished(*alloc);
        if (replaced) {
            stop_surplus(*alloc, changes);
        }
        return replaced;
    });
}

void Reconciler::place_canaries(GroupPass& pass) {
    const model::TaskGroup& group = pass.group;
    std::set<std::uint32_t> taken;
    for (const Alloc* canary : pass.canaries) {
        taken.insert(canary->name_index);
    }
    // A canary takes the name of the allocation that its promotion will replace. Any further ones
    // take the lowest free names. A name beyond a lowered count would not survive the promotion.
    auto outdated = pass.destructive.begin();
    std::uint32_t lowest = 0;
    for (auto missing = group.update->canary - std::ssize(pass.canaries); missing > 0;) {
        const bool is_outdated = outdated != pass.destructive.end();
        const std::uint32_t index = is_outdated ? (*outdated++)->name_index : lowest++;
        const bool is_scaled_away = is_outdated && index >= group.count;
        if (!is_scaled_away && taken.insert(index).second) {
            place(
                pass.changes,
                {.group = group.name, .name_index = index, .canary = true, .job = in_.job}
            );
            ++pass.changes.counts.canary;
            --missing;
        }
    }
}

bool Reconciler::has_optional_canaries(const model::TaskGroup& group, const Sorted& sorted) const {
    const auto has_update = [&](UpdateKind kind) {
        return std::ranges::any_of(sorted.keep, [&](const Alloc* alloc) {
            return !alloc->canary && update_kind(*alloc, group) == kind;
        });
    };
    return !in_.in_turn && (in_.history.is_approved || (has_update(UpdateKind::InSteps) &&
                                                        !has_update(UpdateKind::Destructive)));
}

void Reconciler::open_deployment(const GroupPass& pass, bool has_outdated) {
    const model::TaskGroup& group = pass.group;
    const bool wants_canaries = pass.versions.needs_canaries();
    if (deployment_ != nullptr && deployment_->task_groups.contains(group.name)) {
        return;
    }
    const bool ran_this_version = std::ranges::any_of(pass.all, [&](const Alloc* alloc) {
        return same_version(*alloc, *in_.job);
    });
    // What is lost or has failed is replaced by the new version too, so that a version nothing
    // runs of yet is deployed whatever there is to do.
    const bool changes_spec = has_outdated || wants_canaries;
    if (group.count == 0 || (ran_this_version && !changes_spec) || deployment_ != nullptr) {
        return;
    }
    if (!out_.new_deployment) {
        out_.new_deployment = new_deployment(*in_.job, in_.eval_priority);
    }
    model::DeploymentState state = new_deployment_state(*group.update);
    // Allocations that already run this version do not join, so their health is never counted.
    state.desired_total =
        group.count - std::ranges::count_if(pass.sorted.keep, [&](const Alloc* alloc) {
            return same_version(*alloc, *in_.job);
        });
    state.desired_canaries = wants_canaries ? group.update->canary : 0;
    state.auto_promote |= wants_canaries && in_.history.is_approved;
    model::Deployment& d = *out_.new_deployment;
    d.task_groups[group.name] = state;
    d.status_description = running_description(d);
    if (!in_.without_canaries.empty()) {
        d.status_description += in_.history.is_approved
                                    ? "; there is no room for canaries, so allocations stop first"
                                    : "; there is no room for canaries, so it updates in place";
    }
    d.is_multiregion = in_.in_turn;
    if (waits_for_turn_) {
        d.status = DeploymentStatus::Pending;
        d.status_description = kWaitsForTurn;
    }
}

model::Deployment new_deployment(const model::Job& job, std::int64_t eval_priority) {
    model::Deployment d;
    d.namespace_ = job.namespace_;
    d.job_id = job.id;
    d.job_version = job.version;
    d.job_modify_index = job.modify_index;
    d.job_spec_modify_index = job.job_modify_index;
    d.job_create_index = job.create_index;
    d.status = model::DeploymentStatus::Running;
    d.eval_priority = eval_priority;
    return d;
}

model::DeploymentState new_deployment_state(const model::UpdateStrategy& update) {
    model::DeploymentState state;
    state.auto_revert = update.auto_revert;
    state.auto_promote = update.auto_promote;
    state.progress_deadline = update.progress_deadline;
    return state;
}

std::string_view running_description(const model::Deployment& deployment) {
    bool canaries = false;
    bool automatic = true;
    for (const auto& [name, state] : deployment.task_groups) {
        canaries |= state.desired_canaries > 0;
        automatic &= state.desired_canaries == 0 || state.auto_promote;
    }
    return !canaries   ? "Deployment is running"
           : automatic ? "Deployment is running pending automatic promotion"
                       : "Deployment is running but requires manual promotion";
}

}  // namespace nl::sched
