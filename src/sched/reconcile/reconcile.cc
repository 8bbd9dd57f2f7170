#include "sched/reconcile/reconcile.h"

#include "base/check.h"
#include "model/runs/steps.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/reschedule.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace nl::sched {

Changes Reconciler::run() {
    close_old_deployments();
    std::map<std::string_view, Allocs> by_group;
    for (const Alloc& alloc : in_.allocs) {
        NL_ASSERT(alloc.job != nullptr);
        by_group[alloc.group].push_back(&alloc);
    }
    const bool stopped = in_.job == nullptr || in_.job->stop;
    bool complete = true;
    if (!stopped) {
        const Allocs none;
        for (const auto& group : in_.job->task_groups) {
            const auto own = by_group.find(group.name);
            complete &= compute_group(group, own == by_group.end() ? none : own->second);
            if (own != by_group.end()) {
                by_group.erase(own);
            }
        }
    }
    for (const auto& [name, allocs] : by_group) {
        stop_group(name, allocs);
    }
    if (!stopped && complete) {
        finish_deployment();
    }
    return std::move(out_);
}

void Reconciler::stop_group(std::string_view name, const Allocs& allocs) {
    GroupChanges& changes = out_.groups[std::string(name)];
    for (const Alloc* alloc : allocs) {
        if (is_finished(*alloc)) {
            continue;
        }
        if (alloc->node == NodeCondition::Down) {
            mark_lost(*alloc);
        } else if (alloc->desired == AllocDesiredStatus::Run) {
            stop(*alloc, kStoppedByUpdate);
        } else {
            continue;
        }
        ++changes.counts.stop;
    }
}

void Reconciler::stop(const Alloc& alloc, std::string_view description) {
    out_.stops.push_back({.alloc = &alloc, .description = description});
}

void Reconciler::mark_lost(const Alloc& alloc) {
    out_.stops.push_back(
        {.alloc = &alloc, .description = kStoppedLost, .client_status = AllocClientStatus::Lost}
    );
}

bool Reconciler::compute_group(const model::TaskGroup& group, const Allocs& all) {
    batch_ = model::runs_to_end(*in_.job, group);
    if (in_.step_of) {
        step_ = step_of(*in_.job, group.name);
        switch (gate_of(*in_.job, group, step_)) {
            case StepGate::Open:
                break;
            case StepGate::Closed:
                return batch_ || in_.job->type != "service" ? hold_work(group, all)
                                                            : hold_service(group, all);
            case StepGate::Over:
                // Of thousands of steps most are over, and nothing is to be said of them.
                if (std::ranges::all_of(all, [](const Alloc* a) { return is_finished(*a); })) {
                    return true;
                }
                stop_group(group.name, all);
                out_.groups[group.name].group = &group;
                return true;
        }
    }
    GroupChanges& changes = out_.groups[group.name];
    changes.group = &group;
    Sorted sorted = sort(group, all);
    const bool updates_in_steps =
        group.update && group.update->max_parallel > 0 && !batch_ && in_.job->type == "service";
    const model::DeploymentState* state = nullptr;
    if (deployment_ != nullptr) {
        const auto at = deployment_->task_groups.find(group.name);
        state = at == deployment_->task_groups.end() ? nullptr : &at->second;
    }

    const Allocs canaries = take_canaries(group, state, sorted, changes);
    const bool canary_phase = state != nullptr && state->desired_canaries > 0 && !state->promoted;

    // 1. Who keeps a place, best first; who is too many.
    // How many there are of a step may be known only since it began.
    const bool from_run = step_ != nullptr && group.each.as_string() != nullptr;
    const auto count =
        static_cast<std::size_t>(std::max<std::int64_t>(from_run ? step_->count : group.count, 0));
    std::size_t parallel = parallel_room(group, sorted, count);
    NameIndexes names;
    std::size_t filled = 0;
    const std::vector<Pair> pairs = take_pairs(sorted, changes);
    keep_best(group, sorted.keep, count, names, filled, changes);
    keep_pairs(pairs, sorted, changes);
    keep_best(group, sorted.unknown, count, names, filled, changes);
    for (const Alloc* alloc : sorted.vacated) {
        if (alloc->desired == AllocDesiredStatus::Run) {
            stop(*alloc, kStoppedByMigration);
            ++changes.counts.stop;
        }
        static_cast<void>(claim(*alloc, count, names, filled));
    }

    Allocs destructive;
    Allocs in_place;
    for (const Alloc* alloc : sorted.keep) {
        switch (update_kind(*alloc, group)) {
            case UpdateKind::None:
                ++changes.counts.ignore;
                break;
            case UpdateKind::InPlace:
                in_place.push_back(alloc);
                break;
            case UpdateKind::Destructive:
                destructive.push_back(alloc);
                break;
        }
    }
    for (const Alloc* alloc : sorted.unknown) {
        // Whoever changes the job does not wait for a node that is out of sight.
        const bool outdated = alloc->client == AllocClientStatus::Unknown &&
                              update_kind(*alloc, group) == UpdateKind::Destructive;
        if (outdated && replaceable_at(Cause::Update, group, *alloc, in_.now)) {
            destructive.push_back(alloc);
        } else {
            ++changes.counts.ignore;
        }
    }
    // What does not serve is replaced first: that takes nothing away.
    std::ranges::sort(destructive, {}, [](const Alloc* a) {
        const bool runs = a->client == AllocClientStatus::Running;
        return std::tuple(serves(*a), surely_serves(*a), runs, a->name_index);
    });

    // 2. Replacements: they take their predecessor's name, while there is room.
    const bool failed = deployment_ != nullptr && deployment_->status == DeploymentStatus::Failed;
    const bool paused = waits_for_turn_ ||
                        (deployment_ != nullptr && deployment_->status == DeploymentStatus::Paused);
    // What takes the place of a lost or moved one must not let the new version spread by the back
    // door.
    const bool keeps_older = canary_phase || waits_for_turn_;
    for (const Alloc* alloc : sorted.migrate) {
        if (claim(*alloc, count, names, filled)) {
            PlaceRequest request = replacement(*alloc, group, keeps_older, kStoppedByMigration);
            request.is_reschedule = alloc->may_reschedule;
            request.only_node = alloc->move_to;
            if (alloc->reschedule) {
                // The deadline of its node's drain is over: it goes, with or without another.
                stop(*alloc, kStoppedByMigration);
                request.stop_previous.reset();
            }
            place(changes, std::move(request));
            ++changes.counts.migrate;
        } else {
            stop(*alloc, kStoppedByUpdate);
            ++changes.counts.stop;
        }
    }
    start_beside(group, sorted, changes);
    for (const Alloc* alloc : sorted.reschedule) {
        // An update that was given up is not tried again by itself, only when somebody asks.
        const bool of_failed =
            failed && alloc->deployment_id == deployment_->id && !alloc->reschedule;
        if (!claim(*alloc, count, names, filled)) {
            stop(*alloc, kStoppedByUpdate);
            ++changes.counts.stop;
        } else if (of_failed || parallel == 0) {
            ++changes.counts.ignore;
        } else {
            --parallel;
            place(changes, rescheduled(*alloc, group, keeps_older));
            ++changes.counts.reschedule_now;
            ++changes.counts.place;
        }
    }
    for (const Alloc* alloc : sorted.lost) {
        mark_lost(*alloc);
        ++changes.counts.stop;
        if (parallel > 0 && claim(*alloc, count, names, filled)) {
            --parallel;
            PlaceRequest request = replacement(*alloc, group, keeps_older, {});
            request.stop_previous.reset();
            place(changes, std::move(request));
            ++changes.counts.place;
        }
    }
    stand_in(group, sorted, count, names, filled, changes, keeps_older);

    // What takes a place in this pass is part of the deployment's step, as the next pass counts it.
    const auto already_replaced = static_cast<std::size_t>(std::ranges::count_if(
        changes.place, [&](const PlaceRequest& request) { return request.job == in_.job; }
    ));

    // 3. New ones and updates, as far as the deployment allows at once.
    const Allocs older = older_ones(destructive, changes.place);
    const bool wants_canaries = updates_in_steps && group.update->canary > 0 && !older.empty() &&
                                !(state != nullptr && state->promoted);
    if (canary_phase && older.empty() && canaries.empty()) {
        // Nodes were lost or drained until only the new version was left: there is nothing that
        // a promotion could let go, nor a canary that could be promoted.
        nothing_to_try_.insert(group.name);
    }
    const bool ready = !failed && !paused && !canary_phase;
    std::size_t limit =
        batch_ || !updates_in_steps || destructive.empty() ? count : step_limit(group, sorted);
    limit = std::min(limit, parallel);
    if (!failed && !paused) {
        changes.place.reserve(
            changes.place.size() + std::min(count - std::min(filled, count), limit)
        );
        for (std::uint32_t index = 0; filled < count; ++index) {
            if (names.contains(index)) {
                continue;
            }
            if (limit == 0) {
                break;
            }
            names.insert(index);
            ++filled;
            --limit;
            place(
                changes,
                {.group = group.name,
                 .name_index = index,
                 .job = job_for_new(group, canary_phase, all)}
            );
            ++changes.counts.place;
        }
    }
    if (wants_canaries && !failed && !paused) {
        place_canaries(group, older, canaries, changes);
    }
    limit -= std::min(limit, already_replaced);
    std::size_t replaced = 0;
    // One that may serve goes while enough would be left if it did, so that a service of which
    // nothing ever becomes healthy can be mended; one that does serve, only while enough others
    // surely do.
    const auto spare_of = [&](bool (*counts)(const Alloc&)) {
        return updates_in_steps ? spare_ones(counts, group, sorted, canaries, count) : count;
    };
    std::size_t spare = spare_of(serves);
    std::size_t surely_spare = spare_of(surely_serves);
    for (const Alloc* alloc : destructive) {
        const std::size_t room = surely_serves(*alloc) ? surely_spare : spare;
        const bool allowed = !updates_in_steps || (ready && !wants_canaries && limit > 0 &&
                                                   (room > 0 || !serves(*alloc)));
        if (!allowed) {
            ++changes.counts.ignore;
            continue;
        }
        if (updates_in_steps) {
            --limit;
            spare -= serves(*alloc) ? 1U : 0U;
            surely_spare -= surely_serves(*alloc) ? 1U : 0U;
        }
        ++replaced;
        ++changes.counts.destructive_update;
        place(changes, replacement(*alloc, group, false, kStoppedForUpdate));
    }
    changes.in_place = in_place;
    changes.counts.in_place_update = static_cast<std::int64_t>(in_place.size());

    if (updates_in_steps) {
        open_deployment(group, all, destructive.size(), in_place.size(), wants_canaries);
        changes.in_deployment =
            state != nullptr ||
            (out_.new_deployment && out_.new_deployment->task_groups.contains(group.name));
    }
    return changes.place.empty() && in_place.empty() && destructive.size() == replaced &&
           replaced == 0 && !waiting_;
}

PlaceRequest Reconciler::replacement(
    const Alloc& alloc,
    const model::TaskGroup& group,
    bool canary_phase,
    std::string_view description
) const {
    PlaceRequest request{
        .group = group.name, .name_index = alloc.name_index, .job = in_.job, .previous = &alloc
    };
    // Unpromoted canaries must not let the new version spread by the back door.
    if (canary_phase && !alloc.canary && find_group(*alloc.job, group.name) != nullptr) {
        request.job = alloc.job;
    }
    request.canary = canary_phase && alloc.canary;
    request.stop_previous = StopRequest{.alloc = &alloc, .description = description};
    if (alloc.tracker != nullptr && same_version(alloc, *request.job)) {
        request.tracker = *alloc.tracker;
    }
    return request;
}

PlaceRequest Reconciler::rescheduled(
    const Alloc& alloc, const model::TaskGroup& group, bool canary_phase
) const {
    PlaceRequest request = replacement(alloc, group, canary_phase, kStoppedRescheduled);
    request.stop_previous->rescheduled = true;
    request.is_reschedule = true;
    if (!same_version(alloc, *request.job)) {
        // A new version begins anew.
        return request;
    }
    const model::ReschedulePolicy none;
    const auto& policy = group.reschedule_policy ? *group.reschedule_policy : none;
    const model::RescheduleTracker* attempts = attempts_for(alloc);
    request.tracker = extended_tracker(
        policy,
        attempts,
        {.reschedule_time = in_.now.unix_ns,
         .prev_alloc_id = alloc.id,
         .prev_node_id = alloc.node_id,
         .delay = next_reschedule_delay(policy, attempts, seen_last(alloc))}
    );
    return request;
}

void Reconciler::place(GroupChanges& changes, PlaceRequest request) {
    NL_ASSERT(request.job != nullptr);
    changes.place.push_back(std::move(request));
}

const model::Job* Reconciler::job_for_new(
    const model::TaskGroup& group, bool canary_phase, const Allocs& all
) const {
    if (!canary_phase) {
        return in_.job;
    }
    for (const Alloc* alloc : all) {
        if (!alloc->canary && !same_version(*alloc, *in_.job) && !is_finished(*alloc) &&
            find_group(*alloc->job, group.name) != nullptr) {
            return alloc->job;
        }
    }
    return in_.job;
}

void Reconciler::stand_in(
    const model::TaskGroup& group,
    const Sorted& sorted,
    std::size_t count,
    NameIndexes& names,
    std::size_t& filled,
    GroupChanges& changes,
    bool canary_phase
) {
    for (const Alloc* alloc : sorted.replaced) {
        if (claim(*alloc, count, names, filled)) {
            PlaceRequest request = rescheduled(*alloc, group, canary_phase);
            request.stop_previous.reset();
            place(changes, std::move(request));
            ++changes.counts.place;
        } else {
            stop(*alloc, kStoppedByUpdate);
            ++changes.counts.stop;
        }
    }
    std::set<const Alloc*> stopped;
    for (const StopRequest& request : out_.stops) {
        stopped.insert(request.alloc);
    }
    for (const Alloc* alloc : sorted.disconnecting) {
        if (!stopped.contains(alloc)) {
            out_.stops.push_back(
                {.alloc = alloc,
                 .description = kUnknownDisconnected,
                 .client_status = AllocClientStatus::Unknown,
                 .stop = false}
            );
            ++changes.counts.disconnect;
        }
    }
}

void Reconciler::follow_up(const Alloc& alloc, WallTime at, std::string_view triggered_by) {
    for (FollowUp& f : out_.follow_ups) {
        if (f.triggered_by == triggered_by && at >= f.at && at <= f.at + kFollowUpWindow) {
            // The evaluation must not come before the last of its allocations is due.
            f.allocs.push_back(&alloc);
            return;
        }
    }
    out_.follow_ups.push_back({at, triggered_by, {&alloc}});
}

Changes reconcile(const ReconcileInput& input) {
    return Reconciler(input).run();
}

}  // namespace nl::sched
