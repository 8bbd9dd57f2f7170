// Reconciles one group: decides which allocations are kept, replaced and newly placed.

#include "model/job/restart_modes.h"
#include "model/runs/steps.h"
#include "sched/reconcile/reconciler.h"
#include "sched/reconcile/update_kind.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace nl::sched {

bool Reconciler::compute_group(const model::TaskGroup& group, const Allocs& all) {
    batch_ = model::runs_to_completion(*in_.job, group);
    if (in_.step_of) {
        step_ = step_of(*in_.job, group.name);
        switch (gate_of(*in_.job, group, step_)) {
            case StepGate::Open:
                break;
            case StepGate::Closed:
                return batch_ || in_.job->type != "service" ? hold_work(group, all)
                                                            : hold_service(group, all);
            case StepGate::Over:
                return end_group(group, all);
        }
    }
    GroupPass pass = begin_group(group, all, waits_for_turn_ && updates_in_steps(*in_.job, group));
    look_at_deployment(pass);
    const Allocs successors = take_successors(pass);
    keep_places(pass);
    find_updates(pass);
    replace_moved(pass);
    start_beside(pass);
    replace_failed(pass);
    replace_lost(pass);
    stand_in(pass);
    roll_out(pass);
    place_successors(pass, successors);
    return pass.changes.place.empty() && pass.changes.in_place.empty() &&
           pass.destructive.empty() && !waiting_;
}

void Reconciler::look_at_deployment(GroupPass& pass) {
    const model::TaskGroup& group = pass.group;
    pass.updates_in_steps = updates_in_steps(*in_.job, group);
    if (deployment_ != nullptr) {
        const auto at = deployment_->task_groups.find(group.name);
        pass.state = at == deployment_->task_groups.end() ? nullptr : &at->second;
    }
    pass.canaries = take_canaries(pass);
}

void Reconciler::keep_places(GroupPass& pass) {
    Sorted& sorted = pass.sorted;
    // A step's count may be known only after it has started.
    const bool from_run = step_ != nullptr && pass.group.each.as_string() != nullptr;
    const std::int64_t count = from_run ? step_->count : pass.versions.count();
    pass.places.count = static_cast<std::size_t>(std::max<std::int64_t>(count, 0));
    const std::int64_t limit = in_.max_parallel > 0 ? in_.max_parallel : pass.group.max_parallel;
    pass.parallel = in_.is_halted ? 0 : parallel_room(limit, sorted, pass.places.count);
    if (batch_ && in_.reused_items) {
        for (const model::ReusedItem& item : in_.reused_items(pass.group.name, step_)) {
            for (std::uint32_t index = item.index; index <= item.index + item.further; ++index) {
                static_cast<void>(index < pass.places.count && pass.places.claim(index));
            }
        }
    }
    for (const std::uint32_t index : in_.settled_items) {
        static_cast<void>(pass.places.claim(index));
    }
    for (const Alloc* alloc : sorted.exiting) {
        static_cast<void>(pass.places.claim(alloc->name_index));
    }
    drop_superseded_failures(sorted);
    const std::vector<Pair> pairs = take_pairs(sorted, pass.changes);
    keep_best(pass, sorted.keep);
    keep_pairs(pairs, sorted, pass.changes);
    keep_best(pass, sorted.unknown);
    // These come later, because an open sequence stays although its first item is cancelled.
    for (std::size_t i = 0; step_ != nullptr && i < step_->cancelled.size(); ++i) {
        static_cast<void>(pass.places.claim(step_->cancelled[i]));
    }
    for (const Alloc* alloc : sorted.vacated) {
        if (alloc->desired == AllocDesiredStatus::Run) {
            stop(*alloc, kStoppedByMigration);
            ++pass.changes.counts.stop;
        }
        static_cast<void>(pass.places.claim(alloc->name_index));
    }
}

void Reconciler::find_updates(GroupPass& pass) {
    GroupChanges& changes = pass.changes;
    for (const Alloc* alloc : pass.sorted.keep) {
        switch (update_kind(*alloc, pass.group)) {
            case UpdateKind::None:
                ++changes.counts.ignore;
                break;
            case UpdateKind::InPlace:
                if (pass.versions.has_failed()) {
                    ++changes.counts.ignore;
                    break;
                }
                changes.in_place.push_back(alloc);
                ++changes.counts.in_place_update;
                break;
            case UpdateKind::InSteps:
            case UpdateKind::Destructive:
                pass.destructive.push_back(alloc);
                break;
        }
    }
    for (const Alloc* alloc : pass.sorted.unknown) {
        // A job update does not wait for a disconnected node.
        const bool outdated = alloc->client == AllocClientStatus::Unknown &&
                              update_kind(*alloc, pass.group) == UpdateKind::Destructive;
        if (outdated && replaceable_at(Cause::Update, pass.group, *alloc, in_.now)) {
            pass.destructive.push_back(alloc);
        } else {
            ++changes.counts.ignore;
        }
    }
    // Replace allocations that are not serving first, because that costs no capacity.
    std::ranges::sort(pass.destructive, {}, [](const Alloc* a) {
        const bool runs = a->client == AllocClientStatus::Running;
        const bool was_healthy = a->healthy.value_or(false);
        return std::tuple(serves(*a), surely_serves(*a), runs, was_healthy, a->name_index);
    });
}

void Reconciler::replace_moved(GroupPass& pass) {
    for (const Alloc* alloc : pass.sorted.migrate) {
        if (!pass.places.claim(alloc->name_index)) {
            stop_surplus(*alloc, pass.changes);
            continue;
        }
        PlaceRequest request = replacement(*alloc, pass, kStoppedByMigration);
        request.is_reschedule = alloc->may_reschedule;
        request.only_node = alloc->move_to;
        if (alloc->stops_at_once) {
            stop(*alloc, kStoppedByMigration);
            request.stop_previous.reset();
        }
        place(pass.changes, std::move(request));
        ++pass.changes.counts.migrate;
    }
}

void Reconciler::replace_failed(GroupPass& pass) {
    GroupChanges& changes = pass.changes;
    for (const Alloc* alloc : pass.sorted.reschedule) {
        // The tasks that a failed deployment introduced are rescheduled only on request.
        const bool of_failed = has_failed() && alloc->deployment_id == deployment_->id &&
                               !alloc->reschedule && !pass.versions.has_approved_tasks(*alloc->job);
        if (!pass.places.claim(alloc->name_index)) {
            stop_surplus(*alloc, changes);
        } else if (of_failed || pass.parallel == 0) {
            ++changes.counts.ignore;
        } else {
            --pass.parallel;
            place(changes, rescheduled(*alloc, pass));
            ++changes.counts.reschedule_now;
            ++changes.counts.place;
        }
    }
}

void Reconciler::replace_lost(GroupPass& pass) {
    for (const Alloc* alloc : pass.sorted.lost) {
        mark_lost(*alloc);
        ++pass.changes.counts.stop;
        if (pass.parallel > 0 && pass.places.claim(alloc->name_index)) {
            --pass.parallel;
            PlaceRequest request = replacement(*alloc, pass, {});
            request.stop_previous.reset();
            place(pass.changes, std::move(request));
            ++pass.changes.counts.place;
        }
    }
}

void Reconciler::stand_in(GroupPass& pass) {
    for (const Alloc* alloc : pass.sorted.replaced) {
        if (pass.places.claim(alloc->name_index)) {
            PlaceRequest request = rescheduled(*alloc, pass);
            request.stop_previous.reset();
            place(pass.changes, std::move(request));
            ++pass.changes.counts.place;
        } else {
            stop_surplus(*alloc, pass.changes);
        }
    }
    if (pass.sorted.disconnecting.empty()) {
        return;
    }
    std::set<const Alloc*> stopped;
    for (const StopRequest& request : out_.stops) {
        stopped.insert(request.alloc);
    }
    for (const Alloc* alloc : pass.sorted.disconnecting) {
        if (!stopped.contains(alloc)) {
            out_.stops.push_back(
                {.alloc = alloc,
                 .description = kUnknownDisconnected,
                 .client_status = AllocClientStatus::Unknown,
                 .stop = false}
            );
            ++pass.changes.counts.disconnect;
        }
    }
}

void Reconciler::roll_out(GroupPass& pass) {
    const model::TaskGroup& group = pass.group;
    GroupChanges& changes = pass.changes;
    // Placements in this pass count toward the deployment's batch, as they will in the next pass.
    const auto already_replaced = static_cast<std::size_t>(std::ranges::count_if(
        changes.place, [&](const PlaceRequest& request) { return request.job == in_.job; }
    ));
    const GroupVersions& versions = pass.versions;
    const bool wants_canaries = versions.needs_canaries();
    // Instances of the baseline are not steps of the update, so max_parallel does not limit them.
    const bool is_step = pass.updates_in_steps && !pass.destructive.empty() && !versions.is_held();
    std::size_t limit =
        std::min(is_step ? step_limit(group, pass.sorted) : pass.places.count, pass.parallel);
    if (!is_paused()) {
        limit = place_missing(pass, limit);
    }
    const bool goes_on = !has_failed() && !is_paused();
    if (goes_on && wants_canaries) {
        place_canaries(pass);
        changes.has_optional_canaries = has_optional_canaries(group, pass.sorted);
    }
    limit -= std::min(limit, already_replaced);
    replace_outdated(pass, goes_on && !versions.is_held() ? limit : 0);
    if (pass.updates_in_steps) {
        open_deployment(pass, !pass.destructive.empty() || !changes.in_place.empty());
        changes.in_deployment =
            pass.state != nullptr ||
            (out_.new_deployment && out_.new_deployment->task_groups.contains(group.name));
    }
}

namespace {

/// Returns the batch item's attempt that has been stopped but still runs, or null. After a drain,
/// its replacement may find a node only later, and must then still wait for its exit.
template <class Allocs>
const ExistingAlloc* still_stopping(
    const Allocs& allocs, const model::Job& job, std::uint32_t index
) {
    const auto found = std::ranges::find_if(allocs, [&](const ExistingAlloc* alloc) {
        const bool is_stopping = alloc->desired != model::AllocDesiredStatus::Run &&
                                 alloc->client == model::AllocClientStatus::Running;
        const bool can_report =
            alloc->node == NodeCondition::Ready || alloc->node == NodeCondition::Draining;
        return is_stopping && can_report && alloc->name_index == index &&
               alloc->job->create_index == job.create_index && alloc->job->version == job.version &&
               alloc->next_allocation.is_nil();
    });
    return found == allocs.end() ? nullptr : *found;
}

}  // namespace

bool Reconciler::place_vacant(GroupPass& pass, std::uint32_t index) {
    const model::Job* version = pass.versions.version_for(index, nullptr);
    const auto has_succeeded = [&](const Alloc* alloc) {
        return alloc->name_index == index && alloc->client == AllocClientStatus::Complete &&
               alloc->desired == AllocDesiredStatus::Run && same_version(*alloc, *version);
    };
    if (version != in_.job && model::runs_until_success(*find_group(*version, pass.group.name)) &&
        std::ranges::any_of(pass.all, has_succeeded)) {
        return false;
    }
    PlaceRequest request{.group = pass.group.name, .name_index = index, .job = version};
    if (version->type == "batch" && pass.sorted.requeued.empty()) {
        request.previous = still_stopping(pass.all, *version, index);
    }
    Index newest;
    for (const Alloc* alloc : pass.sorted.requeued) {
        if (alloc->name_index == index && alloc->create_index > newest) {
            newest = alloc->create_index;
            request.tracker = *alloc->tracker;
        }
    }
    if (in_.sequence_length > 1 && request.previous == nullptr && !request.tracker) {
        request.sequence_length = claim_sequence(pass, index);
    }
    place(pass.changes, std::move(request));
    ++pass.changes.counts.place;
    return true;
}

std::uint32_t Reconciler::claim_sequence(GroupPass& pass, std::uint32_t first) const {
    const std::int64_t limit = in_.max_parallel > 0 ? in_.max_parallel : pass.group.max_parallel;
    const std::size_t room = in_.capacity > 0 ? in_.capacity : pass.places.count;
    const std::size_t slots = limit > 0 ? std::min(room, static_cast<std::size_t>(limit)) : room;
    // Sequences get shorter towards the end, so that all slots finish together.
    std::size_t end =
        first + std::min<std::size_t>(in_.sequence_length, pass.places.vacant() / (2 * slots));
    for (const Alloc* other : pass.all) {
        // Such an item must wait for its earlier attempt, or continue its count of attempts.
        const bool needs_own =
            !is_finished(*other) || other->is_requeued || other->tracker != nullptr;
        if (needs_own && other->name_index >= first) {
            end = std::min<std::size_t>(end, other->name_index);
        }
    }
    std::uint32_t length = 1;
    while (first + length < std::min(end, pass.places.count) && pass.places.claim(first + length)) {
        ++length;
    }
    return length > 1 ? length : 0;
}

std::size_t Reconciler::place_missing(GroupPass& pass, std::size_t limit) {
    GroupChanges& changes = pass.changes;
    const std::size_t listed = in_.capacity > 0 ? std::min(limit, in_.capacity + 1) : limit;
    changes.place.reserve(changes.place.size() + std::min(pass.places.vacant(), listed));
    const auto fill = [&](std::uint32_t index) {
        if (limit > 0 && pass.places.claim(index) && place_vacant(pass, index)) {
            --limit;
        }
    };
    for (const Alloc* alloc : pass.all) {
        if (alloc->keeps_index) {
            fill(alloc->name_index);
        }
    }
    for (std::uint32_t index = 0; limit > 0 && pass.places.vacant() > 0; ++index) {
        // One request more than can fit finds the reason why the others wait.
        if (in_.capacity > 0 && changes.place.size() > in_.capacity) {
            changes.unlisted = std::min(limit, pass.places.vacant());
            changes.counts.place += static_cast<decltype(changes.counts.place)>(changes.unlisted);
            return limit - changes.unlisted;
        }
        if (!pass.places.names.contains(index)) {
            fill(index);
        }
    }
    return limit;
}

void Reconciler::replace_outdated(GroupPass& pass, std::size_t limit) {
    // Stop a possibly serving allocation if enough others possibly serve, so that a service that
    // never becomes healthy can still be fixed. Stop a healthy one only if enough others are
    // healthy.
    std::size_t spare = pass.updates_in_steps ? spare_ones(serves, pass) : 0;
    std::size_t surely_spare = pass.updates_in_steps ? spare_ones(surely_serves, pass) : 0;
    for (const Alloc* alloc : pass.destructive) {
        if (pass.updates_in_steps) {
            const std::size_t room = surely_serves(*alloc) ? surely_spare : spare;
            if (limit == 0 || (room == 0 && serves(*alloc))) {
                ++pass.changes.counts.ignore;
                continue;
            }
            --limit;
            spare -= serves(*alloc) ? 1U : 0U;
            surely_spare -= surely_serves(*alloc) ? 1U : 0U;
        }
        if (pass.updates_in_steps && update_kind(*alloc, pass.group) == UpdateKind::InSteps) {
            pass.changes.in_place.push_back(alloc);
            ++pass.changes.counts.in_place_update;
            continue;
        }
        ++pass.changes.counts.destructive_update;
        place(pass.changes, replacement(*alloc, pass, kStoppedForUpdate));
    }
}

}  // namespace nl::sched
