// Planned replacements whose successor starts first (model/allocation/replacement.h). The scheduler
// places the successor, and server/updates/replacements.h decides which of the two stays.

#include "sched/reconcile/reconciler.h"

#include <algorithm>
#include <set>

namespace nl::sched {

Reconciler::Allocs Reconciler::take_successors(GroupPass& pass) {
    Sorted& sorted = pass.sorted;
    Allocs on_trial;
    if (std::ranges::none_of(sorted.keep, &Alloc::awaits_successor)) {
        return on_trial;
    }
    std::set<Uuid> successors;
    for (const Alloc* alloc : sorted.keep) {
        if (alloc->awaits_successor && !is_finished(*alloc)) {
            successors.insert(alloc->successor);
        }
    }
    for (const Alloc* alloc : pass.all) {
        if (!successors.contains(alloc->id) || alloc->desired != AllocDesiredStatus::Run) {
            continue;
        }
        // Those that are left in the other lists find their name taken, and are stopped.
        const bool is_kept =
            std::erase(sorted.keep, alloc) + std::erase(sorted.reschedule, alloc) > 0;
        if (is_kept || alloc->client == AllocClientStatus::Complete) {
            on_trial.push_back(alloc);
        }
    }
    return on_trial;
}

void Reconciler::place_successors(GroupPass& pass, const Allocs& on_trial) {
    GroupChanges& changes = pass.changes;
    std::set<const Alloc*> staying;
    for (const Alloc* old : pass.sorted.keep) {
        if (!old->awaits_successor || is_finished(*old) ||
            std::ranges::count(changes.place, old, &PlaceRequest::previous) > 0) {
            continue;
        }
        // A successor stays even if its version is outdated, because it may be taking over now.
        const auto next = std::ranges::find(on_trial, old->successor, &Alloc::id);
        if (next != on_trial.end() && !wants_another(**next)) {
            staying.insert(*next);
            ++changes.counts.ignore;
            continue;
        }
        if (!old->migrate) {
            continue;
        }
        PlaceRequest request = replacement(*old, pass, kStoppedByMigration);
        request.starts_first = true;
        if (old->move_owner == model::ReplacementOwner::Failover) {
            request.is_spare = true;
            request.stop_previous.reset();
        }
        place(changes, std::move(request));
        ++changes.counts.migrate;
    }
    for (const Alloc* next : on_trial) {
        if (!staying.contains(next)) {
            stop_surplus(*next, changes);
        }
    }
}

}  // namespace nl::sched
