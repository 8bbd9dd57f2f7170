// What has become of a group's allocations, and what that means for their places: kept, moved,
// tried again, lost, waited for. And of those that stay, which are the best and which need an
// update.
#include "base/check.h"
#include "model/allocation/instance_data.h"
#include "model/job/restart_modes.h"
#include "model/runs/submitted.h"
#include "sched/reconcile/item_reruns.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/reschedule.h"
#include "sched/reconcile/update_kind.h"
#include "state/queries/item_controls.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::sched {
namespace {

// What follow-up evaluations are for, in Nomad's words.
constexpr std::string_view kReschedule = "alloc-reschedule";
constexpr std::string_view kGivenUp = "max-disconnect-timeout";
constexpr std::string_view kStoppedThere = "alloc-failure";

}  // namespace

Duration Reconciler::lost_after(const model::TaskGroup& group) {
    if (group.disconnect && group.disconnect->lost_after.ns > 0) {
        return group.disconnect->lost_after;
    }
    return group.max_client_disconnect.value_or(Duration{});
}

std::optional<WallTime> Reconciler::replaceable_at(
    Cause cause, const model::TaskGroup& group, const Alloc& alloc, WallTime since
) const {
    const Rules& rules = rules_of(cause);
    const bool replaces = !group.prevent_reschedule_on_lost &&
                          (!group.disconnect || group.disconnect->replace.value_or(true));
    if (rules.replace && !replaces) {
        return std::nullopt;
    }
    if (!rules.reschedule) {
        return since;
    }
    return group.reschedule_policy && !alloc.is_cut_off
               ? next_reschedule_time(*group.reschedule_policy, attempts_for(alloc), since)
               : std::nullopt;
}

const model::RescheduleTracker* Reconciler::attempts_for(const Alloc& alloc) const {
    const Alloc* last = &alloc;
    for (auto next = by_id_.find(last->next_allocation); next != by_id_.end();
         next = by_id_.find(last->next_allocation)) {
        last = next->second;
    }
    return last->tracker;
}

Duration Reconciler::lease_of(const Alloc& alloc) {
    // The node enforces the version that it runs.
    const model::TaskGroup* group = find_group(*alloc.job, alloc.group);
    return group != nullptr ? model::lease_of(*group) : Duration{};
}

bool Reconciler::is_lost(const Alloc& alloc) {
    const Duration lease = is_reachable(alloc) ? Duration{} : lease_of(alloc);
    if (lease.ns == 0) {
        return alloc.node == NodeCondition::Down;
    }
    // A follow-up evaluation that is shared with other allocations may come that much too early.
    const WallTime expires = alloc.node_since + lease + kFollowUpWindow;
    if (has_had_turn(alloc, expires)) {
        return true;
    }
    look_again(alloc, expires, kStoppedThere);
    return false;
}

Reconciler::Sorted Reconciler::sort(const model::TaskGroup& group, const Allocs& all) {
    Sorted sorted;
    waiting_ = false;
    by_id_.clear();
    if (std::ranges::any_of(all, [](const Alloc* a) {
            return !a->next_allocation.is_nil() && a->desired == AllocDesiredStatus::Run;
        })) {
        for (const Alloc* alloc : all) {
            by_id_.emplace(alloc->id, alloc);
        }
    }
    for (const Alloc* alloc : all) {
        const bool finished = is_finished(*alloc);
        if (batch_ && finished && is_older(*alloc)) {
            ++out_.groups[group.name].counts.ignore;
            continue;
        }
        if (is_earlier_attempt(*alloc)) {
            continue;
        }
        const bool is_cancelled = !(alloc->has_open_sequence && !finished) &&
                                  state::is_item_cancelled(step_, alloc->name_index);
        if (is_cancelled || (alloc->is_requeued && same_version(*alloc, *in_.job))) {
            sort_interrupted(*alloc, sorted);
            continue;
        }
        if (batch_ && finished && !item_runs_again(*alloc, group)) {
            const bool has_result =
                alloc->desired == AllocDesiredStatus::Run || alloc->has_done_its_work;
            (has_result ? sorted.keep : sorted.vacated).push_back(alloc);
            continue;
        }
        if (alloc->no_replacement && !finished && alloc->desired == AllocDesiredStatus::Run) {
            sorted.vacated.push_back(alloc);
            continue;
        }
        if (alloc->desired != AllocDesiredStatus::Run) {
            if (alloc->no_replacement && alloc->desired == AllocDesiredStatus::Stop &&
                same_version(*alloc, *in_.job)) {
                sorted.vacated.push_back(alloc);
            }
            if (!finished && is_lost(*alloc)) {
                mark_lost(*alloc);
            }
            continue;
        }
        if (finished) {
            sort_finished(group, *alloc, sorted);
        } else {
            sort_live(group, *alloc, sorted);
        }
    }
    return sorted;
}

void Reconciler::sort_interrupted(const Alloc& alloc, Sorted& sorted) {
    if (alloc.tracker != nullptr) {
        sorted.requeued.push_back(&alloc);
    }
    if (is_finished(alloc)) {
        return;
    }
    if (is_lost(alloc)) {
        mark_lost(alloc);
        return;
    }
    // A plan that was made before the cancellation may have placed it.
    if (alloc.desired == AllocDesiredStatus::Run) {
        stop(alloc, model::kItemCancelled);
    }
    sorted.exiting.push_back(&alloc);
}

bool Reconciler::is_older(const Alloc& alloc) const {
    return alloc.job->create_index != in_.job->create_index ||
           alloc.job->version < in_.job->version;
}

void Reconciler::sort_finished(const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted) {
    if (alloc.client == AllocClientStatus::Lost) {
        if (batch_ && alloc.tracker != nullptr) {
            sorted.requeued.push_back(&alloc);
        }
        return;
    }
    if (alloc.client == AllocClientStatus::Complete) {
        if (model::runs_until_success(group) && !is_older(alloc)) {
            sorted.keep.push_back(&alloc);
        }
        return;
    }
    NL_ASSERT(alloc.client == AllocClientStatus::Failed);
    if (has_successor(alloc)) {
        return;
    }
    if (alloc.reschedule) {
        sorted.reschedule.push_back(&alloc);
        return;
    }
    if (alloc.canary && (deployment_ == nullptr || alloc.deployment_id != deployment_->id)) {
        // A trial of another deployment is not repeated, and nothing waits for it.
        sorted.keep.push_back(&alloc);
        return;
    }
    if (may_be_revived(alloc, group)) {
        sorted.reschedule.push_back(&alloc);
        return;
    }
    if (deployment_ != nullptr && model::is_active(deployment_->status) &&
        alloc.deployment_id == deployment_->id && !alloc.may_reschedule &&
        deployment_->task_groups.contains(group.name)) {
        // Whether it may be tried again, or fails the deployment, is the deployment's business.
        sorted.keep.push_back(&alloc);
        waiting_ = true;
        return;
    }
    const auto at = replaceable_at(Cause::Failed, group, alloc, alloc.ended_at);
    if (at && is_due(alloc, *at)) {
        sorted.reschedule.push_back(&alloc);
        return;
    }
    sorted.keep.push_back(&alloc);
    if (at) {
        // The deployment replaces an allocation of an older version, or has replaced it with a
        // canary, so it must not wait for that allocation's reschedule delay.
        waiting_ = waiting_ || same_version(alloc, *in_.job);
        look_again(alloc, *at, kReschedule);
    }
}

bool Reconciler::has_successor(const Alloc& alloc) const {
    // One that came back has a successor that had to go.
    for (const Alloc* at = &alloc; !at->next_allocation.is_nil();) {
        const auto next = by_id_.find(at->next_allocation);
        if (next == by_id_.end()) {
            return false;
        }
        at = next->second;
        if (at->desired == AllocDesiredStatus::Run || at->client == AllocClientStatus::Lost) {
            return true;
        }
    }
    return false;
}

bool Reconciler::may_be_revived(const Alloc& alloc, const model::TaskGroup& group) const {
    if (batch_ || same_version(alloc, *in_.job) || find_group(*alloc.job, group.name) == nullptr ||
        needs_replacement(*alloc.job, *in_.job, group.name)) {
        return false;
    }
    // While canaries are on trial, the replacement would get the old version, and be revived again.
    if (group.update && group.update->canary > 0 && needs_trial(*alloc.job, *in_.job, group.name)) {
        return false;
    }
    return deployment_ == nullptr || deployment_->status == DeploymentStatus::Running;
}

void Reconciler::sort_live(const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted) {
    if (alloc.is_node_purged && lease_of(alloc).ns == 0) {
        sorted.lost.push_back(&alloc);
        return;
    }
    if (alloc.client == AllocClientStatus::Unknown) {
        sort_out_of_sight(group, alloc, sorted);
        return;
    }
    if (is_reachable(alloc)) {
        const bool moves = wants_another(alloc) && !alloc.awaits_successor;
        (moves ? sorted.migrate : sorted.keep).push_back(&alloc);
        return;
    }
    const bool replaces = replaceable_at(Cause::Lost, group, alloc, in_.now).has_value();
    if (replaces && lease_of(alloc).ns > 0) {
        (is_lost(alloc) ? sorted.lost : sorted.unknown).push_back(&alloc);
        return;
    }
    const bool may_return = alloc.node == NodeCondition::Disconnected && lost_after(group).ns > 0;
    // A pending allocation may have started, and be writing its disk, without having reported that.
    const bool may_run =
        alloc.client == AllocClientStatus::Running || (!replaces && model::has_sticky_disk(group));
    if (may_run && (may_return || !replaces)) {
        sort_out_of_sight(group, alloc, sorted);
    } else {
        sorted.lost.push_back(&alloc);
    }
}

void Reconciler::sort_out_of_sight(
    const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted
) {
    const bool is_alone = !has_successor(alloc);
    if (is_alone && wants_another(alloc)) {
        sorted.migrate.push_back(&alloc);
        return;
    }
    const WallTime since = seen_last(alloc);
    const WallTime given_up = since + lost_after(group);
    const bool may_be_lost = replaceable_at(Cause::Lost, group, alloc, given_up).has_value();
    if (may_be_lost && is_due(alloc, given_up)) {
        sorted.lost.push_back(&alloc);
        return;
    }
    if (alloc.client != AllocClientStatus::Unknown) {
        sorted.disconnecting.push_back(&alloc);
    }
    if (!may_be_lost) {
        sorted.unknown.push_back(&alloc);
        return;
    }
    std::optional<WallTime> at;
    if (is_alone && !is_reachable(alloc)) {
        at = replaceable_at(Cause::OutOfSight, group, alloc, since);
    }
    const bool is_replaced = at && is_due(alloc, *at);
    if (is_alone) {
        (is_replaced ? sorted.replaced : sorted.unknown).push_back(&alloc);
    }
    if (at && !is_replaced && *at < given_up) {
        look_again(alloc, *at, kReschedule);
    } else {
        look_again(alloc, given_up, kGivenUp);
    }
}

WallTime Reconciler::seen_last(const Alloc& alloc) const {
    if (alloc.client == AllocClientStatus::Failed) {
        return alloc.ended_at;
    }
    return alloc.client == AllocClientStatus::Unknown ? alloc.unknown_since : in_.now;
}

bool Reconciler::has_had_turn(const Alloc& alloc, WallTime at) const {
    // One that was made for something earlier says nothing.
    return !alloc.followup_eval_id.is_nil() &&
           (alloc.followup_eval_id == in_.eval_id || alloc.followup_over) &&
           at <= alloc.followup_at + kFollowUpWindow;
}

bool Reconciler::is_due(const Alloc& alloc, WallTime at) const {
    return at <= in_.now + kRescheduleWindow || has_had_turn(alloc, at);
}

void Reconciler::look_again(const Alloc& alloc, WallTime at, std::string_view triggered_by) {
    const bool is_coming = !alloc.followup_eval_id.is_nil() && !alloc.followup_over &&
                           alloc.followup_eval_id != in_.eval_id;
    if (!is_coming || alloc.followup_at > at + kFollowUpWindow) {
        follow_up(alloc, at, triggered_by);
        out_.groups[std::string(alloc.group)].counts.reschedule_later +=
            triggered_by == kReschedule ? 1 : 0;
    }
}

void Reconciler::drop_superseded_failures(Sorted& sorted) {
    std::set<std::uint32_t> taken;
    for (const Allocs* list : {&sorted.migrate, &sorted.lost, &sorted.unknown, &sorted.replaced}) {
        for (const Alloc* alloc : *list) {
            taken.insert(alloc->name_index);
        }
    }
    std::erase_if(sorted.keep, [&](const Alloc* alloc) {
        return alloc->client == AllocClientStatus::Failed && taken.contains(alloc->name_index);
    });
}

void Reconciler::keep_best(GroupPass& pass, Allocs& allocs) {
    const model::TaskGroup& group = pass.group;
    const std::string_view strategy =
        group.disconnect ? std::string_view(group.disconnect->reconcile) : "best_score";
    // Of two with one name (a disconnected node came back), the group's strategy chooses.
    std::ranges::stable_sort(allocs, [&](const Alloc* a, const Alloc* b) {
        if (a->name_index != b->name_index) {
            return a->name_index < b->name_index;
        }
        // A failed instance of a service must not displace a live one, whatever their versions.
        const auto failed = [](const Alloc& x) { return x.client == AllocClientStatus::Failed; };
        if (!batch_ && failed(*a) != failed(*b)) {
            return failed(*b);
        }
        const bool a_current = same_version(*a, *in_.job);
        const bool b_current = same_version(*b, *in_.job);
        if (a_current != b_current) {
            return a_current;
        }
        const auto done = [](const Alloc& x) { return x.client == AllocClientStatus::Complete; };
        if (batch_ && done(*a) != done(*b)) {
            return done(*a);
        }
        if (is_finished(*a) != is_finished(*b)) {
            return is_finished(*b);
        }
        if (strategy == "keep_original" && a->reconnected != b->reconnected) {
            return a->reconnected;
        }
        if (strategy == "keep_replacement" && a->reconnected != b->reconnected) {
            return b->reconnected;
        }
        // One that does not run yet is no match for one that does.
        const auto runs = [](const Alloc& x) { return x.client == AllocClientStatus::Running; };
        if (runs(*a) != runs(*b)) {
            return runs(*a);
        }
        if (strategy == "longest_running" && a->started_at != b->started_at) {
            return a->started_at < b->started_at;
        }
        if (a->score != b->score) {
            return a->score > b->score;
        }
        if (a->reconnected != b->reconnected) {
            return a->reconnected;
        }
        return a->id < b->id;
    });
    Allocs kept;
    Allocs surplus;
    for (const Alloc* alloc : allocs) {
        if (pass.places.claim(alloc->name_index)) {
            kept.push_back(alloc);
        } else {
            surplus.push_back(alloc);
        }
    }
    for (const Alloc* alloc : surplus) {
        if (is_finished(*alloc)) {
            continue;
        }
        const bool twin =
            pass.places.names.contains(alloc->name_index) &&
            std::ranges::any_of(kept, [&](const Alloc* k) {
                return k->name_index == alloc->name_index && (k->reconnected || alloc->reconnected);
            });
        stop(*alloc, twin ? kStoppedReconnect : kStoppedByUpdate);
        ++pass.changes.counts.stop;
    }
    allocs = std::move(kept);
}

Reconciler::UpdateKind Reconciler::update_kind(const Alloc& alloc, const model::TaskGroup& group)
    const {
    if (same_version(alloc, *in_.job)) {
        return UpdateKind::None;
    }
    if (batch_ && is_finished(alloc)) {
        return UpdateKind::None;
    }
    if (find_group(*alloc.job, group.name) == nullptr ||
        needs_replacement(*alloc.job, *in_.job, group.name)) {
        return UpdateKind::Destructive;
    }
    if (is_finished(alloc)) {
        return UpdateKind::None;
    }
    if (!in_.fits_in_place(alloc, group)) {
        return UpdateKind::Destructive;
    }
    return updates_in_steps(*in_.job, group) && needs_steps(*alloc.job, *in_.job, group.name)
               ? UpdateKind::InSteps
               : UpdateKind::InPlace;
}

}  // namespace nl::sched
