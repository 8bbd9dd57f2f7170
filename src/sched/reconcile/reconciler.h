#pragma once
// One pass of reconcile() (sched/reconcile/reconcile.h) with what it knows meanwhile. run() is
// called once, on an object of its own. A group goes through it in this order: its allocations are
// sorted by what has become of them (reconcile_sort.cc), canaries are set aside
// (reconcile_deployment.cc), the best keep their places, and what is missing, moved or out of date
// is placed as far as the deployment allows (reconcile_group.cc).

#include "sched/causes.h"
#include "sched/reconcile/name_indexes.h"
#include "sched/reconcile/reconcile.h"
#include "sched/reconcile/step_gate.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::sched {

class Reconciler {
public:
    explicit Reconciler(const ReconcileInput& input) : in_(input) {}

    Changes run();

private:
    using AllocClientStatus = model::AllocClientStatus;
    using AllocDesiredStatus = model::AllocDesiredStatus;
    using DeploymentStatus = model::DeploymentStatus;
    using Alloc = ExistingAlloc;
    using Allocs = std::vector<const Alloc*>;
    /// InSteps: in place, but only as fast as a destructive update.
    enum class UpdateKind { None, InPlace, InSteps, Destructive };

    /// What one group's allocations are, before anything is decided about numbers.
    struct Sorted {
        /// Hold their place: running, waiting, finished for good, or failed without a further
        /// attempt.
        Allocs keep;
        Allocs migrate;
        Allocs reschedule;
        Allocs lost;
        /// Their node went out of sight and may come back. They are in one of the next two as well.
        Allocs disconnecting;
        /// Hold their place although nobody can say how they are.
        Allocs unknown;
        /// Out of sight, and another takes their place meanwhile.
        Allocs replaced;
        /// Stopped, or to be, and not replaced.
        Allocs vacated;
        /// Retries that returned to the queue, by request or after a node's fault.
        Allocs requeued;
        /// Cancelled or requeued items, which hold their place until they have exited.
        Allocs exiting;
    };

    /// The places of a group's count, each with a name of its own.
    struct Places {
        std::size_t count{0};
        std::size_t filled{0};
        NameIndexes names{};

        std::size_t vacant() const { return count - filled; }
        /// Whether the name was free and there was room.
        bool claim(std::uint32_t name_index) {
            if (filled >= count || !names.insert(name_index)) {
                return false;
            }
            ++filled;
            return true;
        }
    };

    /// What is known and decided of the group at hand.
    struct GroupPass {
        const model::TaskGroup& group;
        const Allocs& all;
        GroupChanges& changes;
        Sorted sorted;
        GroupVersions versions;
        Places places{};
        /// How many more may be placed beside those that run.
        std::size_t parallel{0};
        /// Its part in the deployment; may be null.
        const model::DeploymentState* state{nullptr};
        /// A deployment updates it a few at a time.
        bool updates_in_steps{false};
        Allocs canaries{};
        /// Keep their places until they are replaced by the new version; in the order of that.
        Allocs destructive{};
    };

    static bool is_finished(const Alloc& alloc) { return model::is_terminal(alloc.client); }
    static bool same_version(const Alloc& alloc, const model::Job& job) {
        return alloc.job->version == job.version && alloc.job->create_index == job.create_index;
    }
    /// Running, and found healthy where that is looked at. One that was updated in place serves
    /// until it is found not to.
    static bool serves(const Alloc& alloc) {
        return alloc.client == AllocClientStatus::Running && !alloc.away &&
               (alloc.recovered ||
                alloc.healthy.value_or(alloc.deployment_id.is_nil() || alloc.updated_in_place));
    }

    static bool surely_serves(const Alloc& alloc) { return serves(alloc) && !alloc.unproven; }

    void stop_group(std::string_view name, const Allocs& allocs);
    void stop(const Alloc& alloc, std::string_view description);
    void mark_lost(const Alloc& alloc);
    /// Stops one that the job does not need any more, and counts it.
    void stop_surplus(const Alloc& alloc, GroupChanges& changes);
    PlaceRequest replacement(const Alloc& alloc, const GroupPass& pass, std::string_view description)
        const;
    PlaceRequest rescheduled(const Alloc& alloc, const GroupPass& pass) const;
    static void place(GroupChanges& changes, PlaceRequest request);
    void follow_up(const Alloc& alloc, WallTime at, std::string_view triggered_by);
    /// `waits`: the current version of the group may not start yet.
    GroupPass begin_group(const model::TaskGroup& group, const Allocs& all, bool waits);

    // reconcile_group.cc, in the order in which a group goes through them
    /// True if nothing is left to do for the group's deployment.
    bool compute_group(const model::TaskGroup& group, const Allocs& all);
    /// Notes the group's part in the deployment, and sets its canaries aside.
    void look_at_deployment(GroupPass& pass);
    /// Who keeps a place, best first; who is too many.
    void keep_places(GroupPass& pass);
    /// Which of those that keep their places are out of date, and how they are updated.
    void find_updates(GroupPass& pass);
    /// Replacements take their predecessor's name, while there is room.
    void replace_moved(GroupPass& pass);
    void replace_failed(GroupPass& pass);
    void replace_lost(GroupPass& pass);
    /// Notes what became unknown, and places what stands in for those that are out of sight.
    void stand_in(GroupPass& pass);
    /// New ones, canaries and updates, as far as the deployment allows at once.
    void roll_out(GroupPass& pass);
    /// Returns what is left of `limit`.
    std::size_t place_missing(GroupPass& pass, std::size_t limit);
    /// Places a vacant instance, unless it would repeat an earlier version that has succeeded
    /// there.
    bool place_vacant(GroupPass& pass, std::uint32_t index);
    /// Claims the items that follow `first` in a new allocation, and returns its sequence_length.
    std::uint32_t claim_sequence(GroupPass& pass, std::uint32_t first) const;
    /// `limit` counts only for a group that is updated in steps.
    void replace_outdated(GroupPass& pass, std::size_t limit);
    bool has_failed() const {
        return deployment_ != nullptr && deployment_->status == DeploymentStatus::Failed;
    }
    bool is_paused() const {
        return waits_for_turn_ ||
               (deployment_ != nullptr && deployment_->status == DeploymentStatus::Paused);
    }

    // reconcile_steps.cc
    const model::RunStep* step_of(const model::Job& job, std::string_view group) const;
    /// Finished before the group's step was begun again.
    bool is_earlier_attempt(const Alloc& alloc) const;
    /// Of a group whose step does not run, all three as compute_group.
    bool end_group(const model::TaskGroup& group, const Allocs& all);
    bool hold_work(const model::TaskGroup& group, const Allocs& all);
    bool hold_service(const model::TaskGroup& group, const Allocs& all);
    /// Fills the places of a service that is held with the version that serves.
    void keep_serving(GroupPass& pass);
    /// How many more may be placed beside those that run, by the group's max_parallel.
    static std::size_t parallel_room(
        std::int64_t limit, const Sorted& sorted, std::size_t count
    );

    // reconcile_sort.cc
    static Duration lost_after(const model::TaskGroup& group);
    /// When the job's rules let another take the place of one that ended, or was seen last, at
    /// `since`; nullopt: never.
    std::optional<WallTime> replaceable_at(
        Cause cause, const model::TaskGroup& group, const Alloc& alloc, WallTime since
    ) const;
    /// Attempts made for it so far, with those that had to go when it came back; may be null.
    const model::RescheduleTracker* attempts_for(const Alloc& alloc) const;
    /// Returns how long after the loss of its node the allocation has stopped; zero if it runs on.
    static Duration lease_of(const Alloc& alloc);
    /// Returns true if an allocation that should stop may be marked as lost now. If it has a lease,
    /// that must have expired, and a follow-up evaluation is requested until then.
    bool is_lost(const Alloc& alloc);
    Sorted sort(const model::TaskGroup& group, const Allocs& all);
    /// Finished under an older definition: a batch job that was changed runs again.
    bool is_older(const Alloc& alloc) const;
    void sort_finished(const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted);
    /// Sorts an attempt of an item that a user has cancelled or requeued.
    void sort_interrupted(const Alloc& alloc, Sorted& sorted);
    /// A new version gives what failed under an older one another chance at once, whatever the
    /// policy has left: else a version that changes nothing for the group (a return to the last
    /// stable one, say) would wait for it in vain. What must be replaced anyway goes with the
    /// update.
    bool may_be_revived(const Alloc& alloc, const model::TaskGroup& group) const;
    void sort_live(const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted);
    /// Whether what took its place, or what took the place of that, still stands there.
    bool has_successor(const Alloc& alloc) const;
    /// Its node answers, as far as is known.
    static bool is_reachable(const Alloc& alloc) {
        return alloc.node == NodeCondition::Ready || alloc.node == NodeCondition::Draining;
    }
    /// Somebody wants it elsewhere. In a deployment the wish to reschedule is about what becomes of
    /// it when it fails.
    static bool wants_another(const Alloc& alloc) {
        return alloc.migrate || (alloc.may_reschedule && alloc.healthy.value_or(true));
    }
    /// Of one whose node may come back.
    void sort_out_of_sight(const model::TaskGroup& group, const Alloc& alloc, Sorted& sorted);
    /// When it was last known how it is.
    WallTime seen_last(const Alloc& alloc) const;
    /// Whether the follow-up evaluation that was made for this time has its turn, or had it.
    bool has_had_turn(const Alloc& alloc, WallTime at) const;
    /// Whether what was put off has come: by its follow-up evaluation, whatever the calendar says,
    /// or by the time.
    bool is_due(const Alloc& alloc, WallTime at) const;
    /// Sees to it that it is looked at again then.
    void look_again(const Alloc& alloc, WallTime at, std::string_view triggered_by);
    /// Leaves in `allocs` the best that find a place (distinct names first, then low indexes) and
    /// stops the rest.
    void keep_best(GroupPass& pass, Allocs& allocs);
    /// A failed allocation does not hold a name that another allocation has taken since.
    static void drop_superseded_failures(Sorted& sorted);
    UpdateKind update_kind(const Alloc& alloc, const model::TaskGroup& group) const;

    // reconcile_moves.cc
    /// One that is being moved, and the one that is to take its place, both running.
    struct Pair {
        const Alloc* before;
        const Alloc* after;
    };
    /// Takes the newer one of each pair out of `sorted.keep`: they count as one. Ends those that
    /// the evaluation says are not needed any more.
    std::vector<Pair> take_pairs(Sorted& sorted, GroupChanges& changes);
    /// The newer one stays beside the older one only.
    void keep_pairs(const std::vector<Pair>& pairs, const Sorted& sorted, GroupChanges& changes);
    /// Begins the moves of those that run on meanwhile.
    void start_beside(GroupPass& pass);

    // reconcile_successors.cc
    /// Removes the successors that started first from `pass.sorted`, because the allocations that
    /// they replace hold the names. Returns those that are still on trial.
    Allocs take_successors(GroupPass& pass);
    /// Places a successor for each allocation that awaits one, and stops those that lost theirs.
    /// Call after the updates have been decided.
    void place_successors(GroupPass& pass, const Allocs& on_trial);

    // reconcile_deployment.cc
    void close_old_deployments();
    void update_deployment(DeploymentStatus status, std::string description);
    void finish_deployment();
    /// Healthy progress opens the next step: what is placed and not yet healthy counts against it.
    std::size_t step_limit(const model::TaskGroup& group, const Sorted& sorted) const;
    /// How many that serve may be taken away so that no more than max_parallel are missing,
    /// whatever an update that was given up has left behind. `counts`: who serves.
    static std::size_t spare_ones(bool (*counts)(const Alloc&), const GroupPass& pass);
    /// Removes from `sorted` what stands beside the group's count: live canaries of a running,
    /// unpromoted deployment, which are returned; and canaries nobody promoted, which are stopped.
    Allocs take_canaries(GroupPass& pass);
    /// A promoted canary takes the place of the older allocation of its name.
    void stop_replaced_by_canaries(Sorted& sorted, GroupChanges& changes);
    void place_canaries(GroupPass& pass);
    /// Returns true for a rollback, and for an update that every allocation takes in place.
    bool has_optional_canaries(const model::TaskGroup& group, const Sorted& sorted) const;
    void open_deployment(const GroupPass& pass, bool has_outdated);

    const ReconcileInput& in_;
    Changes out_;
    /// Of the group at hand: whether it runs to an end, its allocations by id where some have
    /// successors, and its step in a workflow's run.
    bool batch_{false};
    std::map<Uuid, const Alloc*> by_id_;
    const model::RunStep* step_{nullptr};
    /// The deployment of this version, unless it is over well.
    const model::Deployment* deployment_{nullptr};
    bool waiting_{false};
    /// The version waits for other regions before anything of it begins.
    bool waits_for_turn_{false};
    /// Groups that the deployment does without.
    std::set<std::string> passed_over_;
};

}  // namespace nl::sched
