#pragma once
// Chooses nodes for a job's placements: the candidate nodes of a snapshot, what the plan has
// already given and freed on them, and one pass (feasibility, ranking) for each group. Remembers
// why nodes were left out, so that every outcome explains itself in AllocMetric. Where nothing has
// room it may evict what matters less (sched/preempt). Lives for one scheduling pass.

#include "base/rng.h"
#include "model/allocation/alloc_metric.h"
#include "model/job/job.h"
#include "sched/assign/assign.h"
#include "sched/assign/pack.h"
#include "sched/feasible/candidates.h"
#include "sched/feasible/feasible.h"
#include "sched/feasible/quota_use.h"
#include "sched/move_gain.h"
#include "sched/place/rank.h"
#include "sched/reconcile/reconcile.h"
#include "sched/scheduler.h"
#include "state/queries/job_allocs.h"
#include "state/queries/kept_rooms.h"
#include "state/snapshot.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::sched {

/// Placements of a group in one pass that tell the scores as each of them found the nodes; further
/// ones share the last. Each takes a kilobyte of the log.
inline constexpr std::uint32_t kOwnScoresMax = 4;
/// An allocation that runs is moved only if the new node's score is higher by more than this.
inline constexpr double kBetterMin = 0.001;
/// Nodes whose scores an AllocMetric shows.
inline constexpr std::size_t kScoresShown = 5;

struct Reservation;

struct Placed {
    /// The candidate: its node's row is not read here, where each would be waited for.
    std::uint32_t position{0};
    double score{0};
    /// Set if ports, cores or devices were assigned.
    Box<model::AllocatedResources> resources;
    /// Live allocations that must go for it.
    std::vector<Uuid> preempted;
    /// Why it went there, if it is one of the first of its group.
    Box<model::AllocMetric> metrics;
};

class Placer {
public:
    /// `older` are the job's other versions that may be placed. Each is placed by its own rules.
    Placer(
        const Input& input,
        const model::Job& job,
        Rng& rng,
        std::span<const model::Job* const> older = {},
        NodeScope scope = NodeScope::Schedulable
    );
    Placer(const Placer&) = delete;
    Placer& operator=(const Placer&) = delete;
    ~Placer();

    /// Tells what of the job lives; before anything is placed. `allocs` must outlive the placer.
    void add_existing(std::span<const ExistingAlloc> allocs);
    /// The plan stops a live allocation: what it took is free again.
    void release(const ExistingAlloc& alloc);
    void take_back(const ExistingAlloc& alloc);

    /// The best node for the request, which is then taken; nullopt if there is none: `explain`
    /// tells why.
    std::optional<Placed> place(const PlaceRequest& request);
    /// Places on this node only.
    std::optional<Placed> place_on(std::uint32_t position, const PlaceRequest& request);
    /// Why the group's next placement would go where it goes, or nowhere.
    model::AllocMetric explain(const model::Job& job, std::string_view group);
    /// Why those of this pass went where they went: as the first one found the nodes.
    model::AllocMetric explain_placed(const model::Job& job, std::string_view group);

    // placer_move.cc

    struct Moved {
        const model::Node* node{nullptr};
        double score_before{0};
        double score_after{0};
        /// For people.
        std::string reason;
    };
    /// Moves a live allocation to the best node, if that is another one, `may_take` agrees to it,
    /// and the move is worth a restart (sched/move_gain.h).
    std::optional<Moved> move_if_better(
        const ExistingAlloc& alloc,
        const ClusterSize& cluster,
        const std::function<bool(const Uuid&)>& may_take
    );
    /// To this node, as was decided before; false if it cannot take it.
    bool move_to(const ExistingAlloc& alloc, const Uuid& node);

    /// Returns true if some node could take the request once all other jobs had left it. The placer
    /// is of no use afterwards.
    bool fits_without_other_jobs(const PlaceRequest& request);

    /// Whether the node the allocation is on may still run the group as the job has it now.
    bool allows_in_place(const ExistingAlloc& alloc, const model::TaskGroup& group);

    std::uint32_t candidate_count() const { return candidates_.size(); }
    const model::Node& candidate(std::uint32_t position) const {
        return candidates_.node(position);
    }
    std::optional<std::uint32_t> position_of(const Uuid& node) const {
        return candidates_.position_of(node);
    }
    /// Null if constraints allow the group on the candidate, else why not.
    const std::string* refusal(std::uint32_t position, const model::TaskGroup& group);

    /// By computed class, whether any group could run there; for blocked evaluations.
    Map<bool> class_eligibility() const;
    bool escaped() const;
    /// The quota that held a placement back; "" for none.
    const std::string& quota_reached() const { return quota_reached_; }
    /// When an instance stops waiting for the node that has its disk; zero if none does.
    WallTime disk_wait_end() const { return disk_wait_end_; }

private:
    struct Pass;
    /// What is counted for one group, whatever version of it.
    struct Group {
        std::string name;
        /// By candidate: live allocations, kept and planned.
        std::vector<std::uint32_t> collisions;
        /// Where its allocations came (1) and went (-1); for spreads that are looked at later.
        std::vector<std::pair<const model::Node*, std::int64_t>> moves;
        /// One for each job version that has been placed.
        std::vector<Pass*> passes;
    };

    Feasibility& current_rules(const model::TaskGroup& group);
    /// Returns the allocations of older versions that have to move for the current version's
    /// distinct_hosts and distinct_property constraints to hold.
    std::set<Uuid> find_not_distinct();
    Group& group_of(std::string_view name);
    Pass& pass(const model::Job& job, std::string_view group);
    std::unique_ptr<Pass> make_pass(const model::Job& job, const model::TaskGroup& group);
    Spread make_spread(const model::Job& job, const model::TaskGroup& group, Pass& pass);
    void find_feasible(Pass& pass);
    std::vector<double> affinities(const Pass& pass);
    void score_devices(Pass& pass, std::uint32_t position);
    /// How well the node's devices, cpu and memory fit together after the placement.
    void score_packing(Pass& pass, std::uint32_t position);
    const std::string* why_not(const Pass& pass, std::uint32_t position) const;
    /// One allocation of the group more (1) or less (-1) on the node.
    void count(
        const model::Node& node,
        std::optional<std::uint32_t> position,
        std::string_view group,
        std::int64_t sign
    );
    void changed(std::uint32_t position);
    void rescore(Pass& pass, std::uint32_t position);
    /// Applies the changes that the pass has missed, and keeps it current for a while.
    void activate(Pass& pass);
    void move(const ExistingAlloc& alloc, std::int64_t sign);
    /// Names a sticky volume that waits for an allocation of the group on another node, or "".
    std::string volume_waits_elsewhere(const Pass& pass, std::uint32_t position) const;
    /// Returns why the candidate cannot give the request its volumes, given the plan so far, or "".
    std::string volume_problem(Pass& pass, std::uint32_t position, std::uint32_t name_index);
    /// Returns the host volume that allows one writer and has one of this job there, or "".
    std::string volume_being_written(const Pass& pass, std::uint32_t position) const;

    // placer_turn.cc

    void assume_ended(const Uuid& id);
    void withhold(const Reservation& reservation);
    /// Returns the number of nodes that would have capacity for the group without reservations.
    std::int64_t count_reserved(const Pass& pass) const;

    // placer_items.cc

    /// Withholds the room of failed services from a job that runs as its submitter.
    void keep_rooms();
    void avoid_faulty_nodes(Pass& pass) const;
    /// Adds a dimension for each service without whose room the group would fit.
    void explain_kept_rooms(const Pass& pass, model::AllocMetric& metric);

    // placer_home.cc

    /// The node that has an instance's data.
    struct Home {
        /// Empty if the node is not a candidate.
        std::optional<std::uint32_t> position;
        std::string node_name;
        /// The instance waits for this node instead of going elsewhere.
        bool is_required{false};
    };
    std::optional<Home> home_of(Pass& pass, const PlaceRequest& request);
    /// Returns true if the disk's node is down, but was down together with another node that has
    /// just returned. It is then likely to return too.
    bool may_return_soon(const state::StickyDisk& disk);
    /// Called when the home cannot take the placement now. If it has to wait, notes that as the
    /// reason against all other nodes.
    bool must_wait_for(Pass& pass, const Home& home);

    bool accept(Pass& pass, std::uint32_t position, const PlaceRequest& request);
    bool breaks_distinct(const Pass& pass, std::uint32_t position, std::string& why);
    NodeUse& use_of(std::uint32_t position);
    /// `without` may also name the failed allocations of `kept_`.
    NodeUse make_use(std::uint32_t position, std::span<const Uuid> without) const;
    Placed commit(Pass& pass, std::uint32_t position, double score);
    std::optional<Placed> preempt(
        Pass& pass, const PlaceRequest& request, std::optional<std::uint32_t> only
    );
    struct Eviction;
    std::optional<Eviction> eviction(Pass& pass, std::uint32_t position);
    /// Notes why if so much more is not allowed.
    /// `node`: null while none has been chosen.
    bool over_quota(
        Pass& pass, const state::HeldResources& more, const model::Node* node = nullptr
    );
    /// Records the CSI volumes of a successful placement, and returns it.
    std::optional<Placed> note_volumes(
        const Pass& pass, const PlaceRequest& request, std::optional<Placed> placed
    );
    std::optional<Placed> find_place(Pass& pass, const PlaceRequest& request);
    void try_again_for(Pass& pass);
    model::AllocMetric metric(Pass& pass);
    std::vector<model::NodeScoreMeta> shown_scores(const Pass& pass) const;
    void count_refusals(Pass& pass, model::AllocMetric& metric);
    std::vector<std::uint32_t> penalized(const PlaceRequest& request) const;
    Algorithm algorithm_of(std::uint32_t position) const;
    double worth(
        const Pass& pass, std::uint32_t here, std::uint32_t there, const ClusterSize& cluster
    ) const;
    /// Both as they are without the allocation.
    std::string why_better(const Pass& pass, std::uint32_t here, std::uint32_t there) const;

    const state::Snapshot& snapshot_;
    const Input& in_;
    const model::Job& job_;
    Rng& rng_;
    RegexCache regexes_;
    Algorithm algorithm_{Algorithm::Binpack};
    bool may_preempt_{false};

    Candidates candidates_;
    std::vector<std::unique_ptr<Group>> groups_;
    std::map<std::string_view, Group*> groups_by_name_;
    /// By candidate, of all groups; empty unless a constraint asks.
    std::vector<std::uint32_t> job_allocs_;
    bool counts_job_allocs_{false};
    /// By attribute and group ("" for the whole job): allocations with each value.
    std::map<std::pair<std::string, std::string>, std::map<std::string, std::int64_t>> distinct_;
    /// Live allocations the plan stops or evicts.
    std::set<Uuid> released_;
    /// What the plan has given by name, by candidate.
    std::map<std::uint32_t, std::vector<model::AllocatedResources>> assigned_;
    std::map<std::uint32_t, NodeUse> uses_;
    /// What reservations withhold, by candidate.
    std::map<std::uint32_t, state::ResourceSum> withheld_;
    /// The room of failed services, by candidate.
    std::map<std::uint32_t, std::vector<state::KeptRoom>> kept_;
    /// The CSI volumes of the plan's placements, by candidate.
    std::map<std::uint32_t, CsiVolumes> planned_volumes_;
    DevicePacking packing_;
    /// Candidates whose devices the plan may have touched.
    std::set<std::uint32_t> touched_;
    /// By job version and group.
    std::vector<std::unique_ptr<Pass>> passes_;
    /// The most recently used passes, oldest first. Only these are updated at each change: updating
    /// all would take quadratic time in the number of groups.
    std::vector<Pass*> active_passes_;
    /// The candidates that have changed, in order.
    std::vector<std::uint32_t> changes_;
    /// Over the job's namespace, if there is one.
    QuotaUse quota_;
    std::string quota_reached_;
    std::string quota_why_;
    WallTime disk_wait_end_{};
    /// In-place checks, by group; they outlive no pass.
    std::map<std::string, std::unique_ptr<Feasibility>, std::less<>> in_place_;
    std::map<std::pair<std::string, std::uint32_t>, bool> in_place_class_;
    std::span<const ExistingAlloc> existing_;
    std::optional<std::set<Uuid>> not_distinct_;
};

/// Allocations of the job as the reconciler sees them. Valid while the snapshot lives.
std::vector<ExistingAlloc> existing_allocs(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view job_id, WallTime now
);
/// The same for the allocations that `select` passes to its visitor.
std::vector<ExistingAlloc> existing_allocs(
    const state::Snapshot& snapshot,
    WallTime now,
    const std::function<void(const state::AllocVisitor&)>& select
);

}  // namespace nl::sched
