#include "server/evals/plan_applier.h"

#include "base/check.h"
#include "sched/assign/assign.h"
#include "sched/feasible/quota_use.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/update_kind.h"
#include "server/evals/stale_placements.h"
#include "server/regions/region_failover.h"
#include "state/containers/keys.h"
#include "state/queries/job_allocs.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

namespace nl::server {
namespace {

/// Evaluations for jobs that lose allocations get ids of their own, apart from the placements'.
constexpr std::uint64_t kFirstPreemptionEval = std::uint64_t{1} << 40;

/// Refusing a placement can take the room of another. A longer chain refuses the whole plan.
constexpr int kRefusalRoundsMax = 4;

bool takes_new_work(const model::Node& node) {
    return node.status == model::NodeStatus::Ready &&
           node.scheduling_eligibility == model::NodeEligibility::Eligible && !node.drain_strategy;
}

/// What the quota over a plan's namespace still allows when everything on its way has come true. In
/// a reservation each of its lines stands like a node, under an id made from the quota's name, and
/// takes its amount as cpu.
struct QuotaCheck {
    QuotaCheck(const state::Snapshot& snapshot, const model::Plan& plan)
        : state(snapshot),
          use(snapshot,
              plan.job == nullptr ? "" : plan.job->namespace_,
              plan.job == nullptr ? "" : plan.job->region) {}

    Uuid id_of(std::size_t line) const {
        return Uuid::derived(Uuid::derived(Uuid{}, state::pair_hash("quota", use.name())), line);
    }

    /// What ends gives back what it holds, once.
    void free(const Uuid& alloc_id) {
        const auto alloc = state.alloc(alloc_id);
        if (alloc && alloc->holds_resources() && use.covers(alloc->namespace_()) &&
            stopped.insert(alloc_id).second) {
            use.add(use.amounts(*alloc), -1);
        }
    }

    template <class Reservation>
    void count(const Reservation& reservation) {
        sched::QuotaAmounts on_its_way;
        for (std::size_t i = 0; i < use.lines().size(); ++i) {
            const auto here = reservation.find(id_of(i));
            on_its_way.push_back(here == reservation.end() ? 0 : here->second.takes.cpu);
        }
        use.add(on_its_way, 1);
    }

    /// `secrets_mb`: of its group.
    sched::QuotaAmounts amounts(
        const Box<model::AllocatedResources>& named,
        const state::ResourceSum& takes,
        std::int64_t secrets_mb,
        const Uuid& node
    ) {
        const state::HeldResources held =
            named ? state::held_by(*named) : state::HeldResources{.sum = takes};
        return use.amounts(held, secrets_mb, state.node(node));
    }

    const state::Snapshot& state;
    sched::QuotaUse use;
    std::set<Uuid> stopped;
};

/// Those of the plan's placements that its namespace's quota has no room for, in order; `refused`
/// are out already.
template <class Sorted, class Flights, class Reservation>
std::vector<std::uint32_t> over_quota(
    const state::Snapshot& snapshot,
    const Sorted& sorted,
    const Flights& in_flight,
    const Reservation& pending,
    const std::vector<std::uint32_t>& refused
) {
    const model::Plan& plan = sorted.plan;
    std::vector<std::uint32_t> out;
    QuotaCheck check(snapshot, plan);
    if (!check.use || plan.placements.empty()) {
        return out;
    }
    for (const auto& command : in_flight) {
        if (!command.applied) {
            check.count(command.reservation);
        }
    }
    check.count(pending);
    // What is replaced goes only with its replacement.
    std::set<Uuid> replaced;
    for (const model::Placement& placement : plan.placements) {
        replaced.insert(placement.previous_allocation);
    }
    for (const auto& [node, ids] : sorted.stops) {
        for (const Uuid& id : ids) {
            if (!replaced.contains(id)) {
                check.free(id);
            }
        }
    }
    for (const model::Placement& placement : plan.placements) {
        if (std::ranges::binary_search(refused, placement.number)) {
            continue;
        }
        if (!placement.previous_allocation.is_nil() && !placement.starts_first) {
            check.free(placement.previous_allocation);
        }
        const sched::QuotaAmounts more = check.amounts(
            placement.resources,
            sorted.asks[placement.group],
            sorted.secrets[placement.group],
            placement.node_id
        );
        if (check.use.exceeded(more)) {
            out.push_back(placement.number);
        } else {
            check.use.add(more, 1);
        }
    }
    if (!out.empty() && plan.all_at_once) {
        out.clear();
        for (const model::Placement& placement : plan.placements) {
            out.push_back(placement.number);
        }
    }
    return out;
}

/// The plan's placements that take the place of instances which run and were not asked to go: steps
/// of an update. By number, with the allocation that goes.
std::vector<std::pair<std::uint32_t, state::AllocView>> updates_of(
    const state::Snapshot& snapshot, const model::Plan& plan
) {
    std::vector<std::pair<std::uint32_t, state::AllocView>> out;
    std::set<Uuid> stopped;
    for (const model::PlannedStop& stop : plan.stops) {
        if (stop.stop && !stop.client_status) {
            stopped.insert(stop.alloc_id);
        }
    }
    for (const model::Placement& placement : plan.placements) {
        if (!stopped.contains(placement.previous_allocation)) {
            continue;
        }
        const auto before = snapshot.alloc(placement.previous_allocation);
        if (before && !before->terminal() && !sched::is_leaving(snapshot, *before)) {
            out.emplace_back(placement.number, *before);
        }
    }
    return out;
}

/// Others have sent an instance of the group away, or let it take changed files, since the plan's
/// scheduler looked: it may have counted on that one.
bool others_took_one(
    const state::Snapshot& snapshot, const model::Plan& plan, std::string_view group
) {
    for (const state::AllocView alloc :
         snapshot.allocs_of_job(plan.job->namespace_, plan.job->id)) {
        const auto& rollout = alloc.details().rollout;
        if (alloc.modify_index() > plan.snapshot_index && alloc.task_group() == group &&
            !alloc.terminal() &&
            (sched::is_leaving(snapshot, alloc) || (rollout && model::is_tried(*rollout)))) {
            return true;
        }
    }
    return false;
}

/// By node, in the order of the plan. Placements of an older version of the job are left out: they
/// are few, and what is missing here costs a refusal at most.
std::vector<sched::NodeTaken> takes_of(const model::Plan& plan) {
    std::vector<state::ResourceSum> asks;
    for (const model::PlanGroup& group : plan.groups) {
        const model::TaskGroup* found =
            plan.job == nullptr || plan.job->version != group.job_version
                ? nullptr
                : sched::find_group(*plan.job, group.task_group);
        asks.push_back(found == nullptr ? state::ResourceSum{} : state::sum_of(*found));
    }
    std::vector<sched::NodeTaken> out;
    std::unordered_map<Uuid, std::size_t> at;
    for (const model::Placement& placement : plan.placements) {
        const auto [known, is_new] = at.try_emplace(placement.node_id, out.size());
        if (is_new) {
            out.push_back({.node = placement.node_id});
        }
        const state::ResourceSum takes =
            placement.resources ? state::sum_of(*placement.resources) : asks[placement.group];
        sched::NodeTaken& here = out[known->second];
        here.cpu += takes.cpu;
        here.memory_mb += takes.memory_mb;
        here.disk_mb += takes.disk_mb;
        ++here.allocs;
    }
    return out;
}

}  // namespace

struct PlanApplier::Sorted {
    Sorted(const state::Snapshot& snapshot, const model::Plan& made) : plan(made) {
        for (const model::PlanGroup& group : plan.groups) {
            add_group(snapshot, group);
        }
        by_node.reserve(plan.placements.size());
        for (std::uint32_t i = 0; i < plan.placements.size(); ++i) {
            NL_ASSERT(plan.placements[i].group < plan.groups.size());
            by_node.emplace_back(plan.placements[i].node_id, i);
        }
        std::ranges::sort(by_node);
        const auto goes = [&](const Uuid& id) {
            if (const auto alloc = snapshot.alloc(id); alloc && alloc->holds_resources()) {
                stops[alloc->node_id()].push_back(id);
            }
        };
        for (const model::PlannedStop& stop : plan.stops) {
            if (stop.stop) {
                goes(stop.alloc_id);
            }
        }
        for (const model::PlannedPreemption& preemption : plan.preemptions) {
            goes(preemption.alloc_id);
        }
    }

    void add_group(const state::Snapshot& snapshot, const model::PlanGroup& group) {
        const auto job =
            plan.job == nullptr || plan.job->version == group.job_version
                ? plan.job
                : snapshot.job_version(plan.job->namespace_, plan.job->id, group.job_version);
        const model::TaskGroup* found =
            job == nullptr ? nullptr : sched::find_group(*job, group.task_group);
        asks.push_back(found == nullptr ? state::ResourceSum{} : state::sum_of(*found));
        secrets.push_back(found == nullptr ? 0 : sched::secrets_of(*found));
    }

    /// Takes back the stops and preemptions that depend on the `refused` placements (sorted
    /// numbers). Returns true if there were any.
    bool keep_displaced(const std::vector<std::uint32_t>& refused) {
        std::set<Uuid> kept;
        for (const model::Placement& placement : plan.placements) {
            if (std::ranges::binary_search(refused, placement.number)) {
                kept.insert(placement.previous_allocation);
                const auto& victims = placement.preempted_allocations;
                kept.insert(victims.begin(), victims.end());
            }
        }
        std::size_t count = 0;
        for (auto& [node, ids] : stops) {
            count += std::erase_if(ids, [&](const Uuid& id) { return kept.contains(id); });
        }
        return count > 0;
    }

    /// Its own resources if they are named, else what its group asks for.
    state::ResourceSum takes(const model::Placement& placement) const {
        return placement.resources ? state::sum_of(*placement.resources) : asks[placement.group];
    }

    const model::Plan& plan;
    std::vector<state::ResourceSum> asks;
    std::vector<std::int64_t> secrets;
    /// Node and position in the plan's placements, in order.
    std::vector<std::pair<Uuid, std::uint32_t>> by_node;
    std::map<Uuid, std::vector<Uuid>> stops;
};

/// One node as it will be when everything that is on its way has come true.
struct PlanApplier::NodeCheck {
    NodeCheck(const state::Snapshot& snapshot, const Uuid& id)
        : state(snapshot), node_id(id), slot(snapshot.node_slot(id)) {
        if (slot == state::kNoSlot) {
            return;
        }
        chunk = &snapshot.columns().chunk_of(slot);
        at = state::Columns::place_of(slot);
        used = {
            .cpu = chunk->cpu_used[at],
            .memory_mb = chunk->memory_used[at],
            .memory_max_mb = 0,
            .disk_mb = chunk->disk_used[at]
        };
        live = chunk->live_allocs[at];
    }

    bool is_open() const { return slot != state::kNoSlot && takes_new_work(*state.node_at(slot)); }

    /// What stops here makes room, once.
    void free(const Uuid& id) {
        const auto alloc = state.alloc(id);
        if (!alloc || !alloc->holds_resources() || alloc->node_id() != node_id ||
            !stopped.insert(id).second) {
            return;
        }
        const state::ResourceSum takes = alloc->takes();
        used.cpu -= takes.cpu;
        used.memory_mb -= takes.memory_mb;
        used.disk_mb -= takes.disk_mb;
        --live;
    }

    void count(const Reservation& reservation) {
        const auto here = reservation.find(node_id);
        if (here == reservation.end()) {
            return;
        }
        used += here->second.takes;
        live += here->second.placed;
        reservations.push_back(&here->second);
    }

    bool has_room(const state::ResourceSum& takes) const {
        return used.cpu + takes.cpu <= chunk->cpu[at] &&
               used.memory_mb + takes.memory_mb <= chunk->memory[at] &&
               used.disk_mb + takes.disk_mb <= chunk->disk[at] &&
               (chunk->max_allocs[at] == 0 || live < chunk->max_allocs[at]);
    }

    /// Ports, cores and devices; gathered only if some placement names any.
    sched::NodeUse& names() {
        if (!known) {
            known.emplace(*state.node_at(slot));
            for (const state::AllocView alloc : state::assigned_allocs(state, node_id)) {
                if (!stopped.contains(alloc.id())) {
                    known->add(*alloc.own_resources());
                }
            }
            for (const OnNode* reserved : reservations) {
                for (const model::AllocatedResources& resources : reserved->named) {
                    known->add(resources);
                }
            }
        }
        return *known;
    }

    const state::Snapshot& state;
    Uuid node_id;
    state::Slot slot;
    const state::NodeChunk* chunk{nullptr};
    std::uint32_t at{0};
    state::ResourceSum used;
    std::int64_t live{0};
    std::set<Uuid> stopped;
    std::vector<const OnNode*> reservations;
    std::optional<sched::NodeUse> known;
};

void PlanApplier::submit(
    std::uint64_t token, model::Plan plan, const state::commands::RunSteps* steps
) {
    std::vector<sched::NodeTaken> takes = takes_of(plan);
    count(takes, 1);
    queue_.push_back(
        {token,
         std::move(plan),
         std::move(takes),
         steps == nullptr ? Box<state::commands::RunSteps>() : *steps}
    );
}

void PlanApplier::count(const std::vector<sched::NodeTaken>& takes, std::int64_t sign) {
    for (const sched::NodeTaken& one : takes) {
        sched::NodeTaken& here = taken_[one.node];
        here.node = one.node;
        here.cpu += sign * one.cpu;
        here.memory_mb += sign * one.memory_mb;
        here.disk_mb += sign * one.disk_mb;
        here.allocs += sign * one.allocs;
        if (here.allocs == 0) {
            taken_.erase(one.node);
        }
    }
    if (!takes.empty()) {
        taken_told_.reset();
    }
}

std::shared_ptr<const std::vector<sched::NodeTaken>> PlanApplier::taken() {
    if (taken_told_ == nullptr) {
        std::vector<sched::NodeTaken> all;
        all.reserve(taken_.size());
        for (const auto& [node, taken] : taken_) {
            all.push_back(taken);
        }
        taken_told_ = std::make_shared<const std::vector<sched::NodeTaken>>(std::move(all));
    }
    return taken_told_;
}

std::vector<std::uint32_t> PlanApplier::rejected(
    const state::Snapshot& snapshot,
    const Sorted& sorted,
    const Reservation& pending,
    const std::set<Uuid>& unreachable
) const {
    const model::Plan& plan = sorted.plan;
    std::vector<std::uint32_t> out;
    for (std::size_t first = 0; first < sorted.by_node.size();) {
        const Uuid node = sorted.by_node[first].first;
        std::size_t last = first;
        while (last < sorted.by_node.size() && sorted.by_node[last].first == node) {
            ++last;
        }
        NodeCheck check(snapshot, node);
        const bool open = check.is_open() && !unreachable.contains(node);
        if (open) {
            if (const auto stops = sorted.stops.find(node); stops != sorted.stops.end()) {
                for (const Uuid& id : stops->second) {
                    check.free(id);
                }
            }
            for (const InFlight& command : in_flight_) {
                if (!command.applied) {
                    check.count(command.reservation);
                }
            }
            check.count(pending);
        }
        for (; first < last; ++first) {
            const model::Placement& placement = plan.placements[sorted.by_node[first].second];
            const state::ResourceSum takes = sorted.takes(placement);
            const bool fits =
                open && check.has_room(takes) &&
                !(placement.resources && check.names().conflicts(*placement.resources));
            if (!fits) {
                out.push_back(placement.number);
                continue;
            }
            check.used += takes;
            ++check.live;
            if (placement.resources) {
                check.names().add(*placement.resources);
            }
        }
    }
    if (!out.empty() && plan.all_at_once) {
        out.clear();
        for (const model::Placement& placement : plan.placements) {
            out.push_back(placement.number);
        }
    }
    std::ranges::sort(out);
    return out;
}

bool PlanApplier::others_were_faster(
    const state::Snapshot& snapshot,
    const model::Plan& plan,
    const Reservation& pending,
    const Uuid& node
) const {
    const auto holds = [&](const Reservation& reservation) { return reservation.contains(node); };
    const model::Node* known = snapshot.node(node);
    if (holds(pending) || known == nullptr || known->modify_index > plan.snapshot_index ||
        std::ranges::any_of(in_flight_, [&](const InFlight& command) {
            return !command.applied && holds(command.reservation);
        })) {
        return true;
    }
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (alloc.modify_index() > plan.snapshot_index) {
            return true;
        }
    }
    return false;
}

void PlanApplier::reserve(
    const state::Snapshot& snapshot,
    const Sorted& sorted,
    const state::commands::AcceptedPlan& accepted,
    Reservation& reservation
) const {
    for (const state::commands::AcceptedPlacement& placement : accepted.placements) {
        OnNode& here = reservation[accepted.nodes[placement.node]];
        here.takes += placement.resources ? state::sum_of(*placement.resources)
                                          : sorted.asks[placement.group];
        ++here.placed;
        if (placement.resources) {
            here.named.push_back(*placement.resources);
        }
    }
    QuotaCheck check(snapshot, sorted.plan);
    if (check.use) {
        for (const state::commands::AcceptedPlacement& placement : accepted.placements) {
            const sched::QuotaAmounts more = check.amounts(
                placement.resources,
                sorted.asks[placement.group],
                sorted.secrets[placement.group],
                accepted.nodes[placement.node]
            );
            for (std::size_t i = 0; i < more.size(); ++i) {
                reservation[check.id_of(i)].takes.cpu += more[i];
            }
        }
    }
}

namespace {

/// Jobs that lose allocations to the plan look for new places at once, each once.
void add_preemption_evals(
    const state::Snapshot& snapshot,
    const model::Plan& plan,
    state::commands::AcceptedPlan& accepted,
    WallTime now
) {
    std::set<std::pair<std::string, std::string>> seen;
    for (const model::PlannedPreemption& preemption : accepted.preemptions) {
        const auto alloc = snapshot.alloc(preemption.alloc_id);
        if (!alloc || !seen.emplace(alloc->namespace_(), alloc->job_id()).second) {
            continue;
        }
        const model::Job& job = alloc->job();
        model::Evaluation eval;
        eval.id = Uuid::derived(plan.id_seed, kFirstPreemptionEval + seen.size());
        eval.namespace_ = job.namespace_;
        eval.priority = job.priority;
        eval.type = job.type;
        eval.triggered_by = "preemption";
        eval.job_id = job.id;
        eval.status = model::EvalStatus::Pending;
        eval.create_time = now.unix_ns;
        eval.modify_time = now.unix_ns;
        accepted.evals.push_back(std::move(eval));
    }
}

/// A replaced allocation runs on if its replacement was refused.
void keep_unreplaced(
    state::commands::AcceptedPlan& accepted,
    const model::Plan& plan,
    const std::vector<std::uint32_t>& refused
) {
    if (refused.empty()) {
        return;
    }
    std::set<Uuid> keep;
    for (const model::Placement& placement : plan.placements) {
        if (std::ranges::binary_search(refused, placement.number)) {
            keep.insert(placement.previous_allocation);
        }
    }
    std::erase_if(accepted.stops, [&](const model::PlannedStop& stop) {
        return stop.stop && !stop.client_status && keep.contains(stop.alloc_id);
    });
}

bool places_held_back(const state::Snapshot& snapshot, const model::Plan& plan, WallTime now) {
    return plan.job != nullptr && !plan.placements.empty() &&
           is_held_back(snapshot, *plan.job, now);
}

/// The plan of a job that another region may have taken over waits until the other regions leave it
/// to this one, or until the job is stopped here: then its placements are refused.
bool waits_for_regions(const state::Snapshot& snapshot, const model::Plan& plan, WallTime now) {
    if (!places_held_back(snapshot, plan, now)) {
        return false;
    }
    const auto job = snapshot.job(plan.job->namespace_, plan.job->id);
    return job != nullptr && !job->stop;
}

/// A plan that waited while its deployment failed would spread the failed version.
bool is_for_failed_deployment(const state::Snapshot& snapshot, const model::Plan& plan) {
    const model::Deployment* deployment = snapshot.deployment(plan.deployment_id);
    return deployment != nullptr && deployment->status == model::DeploymentStatus::Failed;
}

bool changes_nothing(const state::commands::AcceptedPlan& accepted) {
    return accepted.placements.empty() && accepted.stops.empty() && accepted.updates.empty() &&
           accepted.evals.empty() && !accepted.deployment && accepted.deployment_updates.empty();
}

}  // namespace

struct PlanApplier::Draft {
    const state::Snapshot& snapshot;
    WallTime now;
    const std::set<Uuid>& unreachable;
    Disruptions* disruptions;
    state::commands::PlanResults command{};
    InFlight flight{};
    std::size_t placements{0};
};

struct PlanApplier::Refused {
    std::vector<std::uint32_t> all;
    /// By a quota, for what others took, or for another region's sake: that says nothing about
    /// their nodes.
    std::vector<std::uint32_t> limited;

    bool has(std::uint32_t number) const { return std::ranges::binary_search(all, number); }
};

PlanApplier::Refused PlanApplier::refused_of(
    const Draft& draft, const Sorted& sorted, const Updates& updates
) const {
    const Reservation& pending = draft.flight.reservation;
    Refused out;
    out.all = rejected(draft.snapshot, sorted, pending, draft.unreachable);
    out.limited = over_quota(draft.snapshot, sorted, in_flight_, pending, out.all);
    for (const auto& [number, before] : updates) {
        if (others_took_one(draft.snapshot, sorted.plan, before.task_group())) {
            out.limited.push_back(number);
        }
    }
    std::ranges::copy(
        stale_placements(draft.snapshot, sorted.plan, draft.now), std::back_inserter(out.limited)
    );
    if (places_held_back(draft.snapshot, sorted.plan, draft.now)) {
        for (const model::Placement& placement : sorted.plan.placements) {
            out.limited.push_back(placement.number);
        }
    }
    std::ranges::sort(out.limited);
    out.all.insert(out.all.end(), out.limited.begin(), out.limited.end());
    std::ranges::sort(out.all);
    out.all.erase(std::ranges::unique(out.all).begin(), out.all.end());
    if (out.all.empty() || sorted.stops.empty()) {
        return out;
    }
    // An allocation keeps running if its replacement is refused. Other placements of the plan may
    // have counted on its ports and resources.
    Sorted rest = sorted;
    for (int round = 1; rest.keep_displaced(out.all); ++round) {
        const auto without_room = rejected(draft.snapshot, rest, pending, draft.unreachable);
        std::vector<std::uint32_t> more;
        for (const model::Placement& placement : sorted.plan.placements) {
            if (!out.has(placement.number) &&
                (round == kRefusalRoundsMax ||
                 std::ranges::binary_search(without_room, placement.number))) {
                more.push_back(placement.number);
            }
        }
        for (auto* list : {&out.all, &out.limited}) {
            list->insert(list->end(), more.begin(), more.end());
            std::ranges::sort(*list);
        }
    }
    return out;
}

std::vector<Uuid> PlanApplier::note_refusing_nodes(
    const Draft& draft, const model::Plan& plan, const Refused& refused
) {
    std::set<Uuid> nodes;
    for (const model::Placement& placement : plan.placements) {
        if (refused.has(placement.number) &&
            !std::ranges::binary_search(refused.limited, placement.number)) {
            nodes.insert(placement.node_id);
        }
    }
    for (const Uuid& node : nodes) {
        if (!draft.unreachable.contains(node) &&
            !others_were_faster(draft.snapshot, plan, draft.flight.reservation, node)) {
            rejections_.rejected(node, draft.now);
        }
    }
    return {nodes.begin(), nodes.end()};
}

void PlanApplier::take_plan(Draft& draft, const Queued& item, const Updates& updates) {
    const model::Plan& plan = item.plan;
    InFlight& flight = draft.flight;
    const Sorted sorted(draft.snapshot, plan);
    const Refused refused = refused_of(draft, sorted, updates);
    PlanOutcome outcome;
    outcome.token = item.token;
    const bool is_obsolete = is_for_failed_deployment(draft.snapshot, plan);
    outcome.complete = refused.all.empty() && !is_obsolete;
    outcome.result.rejected_placements = refused.all;
    outcome.result.deployment_id = plan.deployment_id;
    if (!outcome.complete) {
        if (item.steps) {
            // Nothing of it is tried again as it is: the steps begin without it.
            outcomes_.push_back(std::move(outcome));
            return;
        }
        outcome.result.rejected_nodes = note_refusing_nodes(draft, plan, refused);
    }
    const auto is_refused = [&](const model::Placement& placement) {
        return refused.has(placement.number);
    };
    state::commands::AcceptedPlan accepted =
        is_obsolete ? state::commands::AcceptedPlan{}
                    : state::commands::accept(plan, is_refused, outcome.complete);
    accepted.steps = item.steps;
    if (accepted.steps) {
        // The plan has their evaluation as it stands afterwards.
        accepted.steps->evals.clear();
    }
    keep_unreplaced(accepted, plan, refused.all);
    if (!is_obsolete && std::ranges::any_of(updates, [&](const auto& update) {
            return !refused.has(update.first);
        })) {
        draft.disruptions->begin({plan.job->namespace_, plan.job->id});
    }
    draft.placements += accepted.placements.size();
    reserve(draft.snapshot, sorted, accepted, flight.reservation);
    add_preemption_evals(draft.snapshot, plan, accepted, draft.now);
    if (!accepted.placements.empty()) {
        flight.marks.insert(Uuid::derived(plan.id_seed, accepted.placements.front().number));
    }
    for (const model::Evaluation& eval : accepted.evals) {
        flight.marks.insert(eval.id);
    }
    placements_rejected_ += refused.all.size();
    plans_accepted_ += outcome.complete ? 1 : 0;
    outcome.placed = accepted.placements.size();
    if (changes_nothing(accepted)) {
        // Refused whole: there is nothing to commit, only to try again.
        outcome.result.refresh_index = draft.snapshot.index();
        flight.refused.push_back(std::move(outcome));
        return;
    }
    outcome.progress = !accepted.placements.empty() || !accepted.stops.empty();
    draft.command.plans.push_back(std::move(accepted));
    flight.outcomes.push_back(std::move(outcome));
}

void PlanApplier::send_off(InFlight&& flight) {
    for (const auto& [node, here] : flight.reservation) {
        // A quota's total places nothing.
        if (here.placed > 0) {
            flight.takes.push_back(
                {.node = node,
                 .cpu = here.takes.cpu,
                 .memory_mb = here.takes.memory_mb,
                 .disk_mb = here.takes.disk_mb,
                 .allocs = here.placed}
            );
        }
    }
    count(flight.takes, 1);
    in_flight_.push_back(std::move(flight));
}

std::optional<state::commands::PlanResults> PlanApplier::take_command(
    const state::Snapshot& snapshot,
    Ticket ticket,
    WallTime now,
    const std::set<Uuid>& unreachable,
    Disruptions* disruptions
) {
    if (queue_.empty() || in_flight_.size() >= options_.max_in_flight) {
        return std::nullopt;
    }
    Draft draft{snapshot, now, unreachable, disruptions};
    draft.flight.ticket = ticket;
    const auto& plans = draft.command.plans;
    std::deque<Queued> waiting;
    while (!queue_.empty() && plans.size() < options_.max_plans &&
           (plans.empty() ||
            draft.placements + queue_.front().plan.placements.size() <= options_.max_placements)) {
        Queued item = std::move(queue_.front());
        queue_.pop_front();
        const model::Plan& plan = item.plan;
        const Updates updates =
            disruptions == nullptr || plan.job == nullptr ? Updates() : updates_of(snapshot, plan);
        if ((!updates.empty() && !disruptions->is_settled({plan.job->namespace_, plan.job->id})) ||
            waits_for_regions(snapshot, plan, now)) {
            waiting.push_back(std::move(item));
            continue;
        }
        count(item.takes, -1);
        take_plan(draft, item, updates);
    }
    queue_.insert(
        queue_.begin(),
        std::make_move_iterator(waiting.begin()),
        std::make_move_iterator(waiting.end())
    );
    if (plans.empty()) {
        auto& waits = in_flight_.empty() ? outcomes_ : in_flight_.back().refused;
        std::ranges::move(draft.flight.refused, std::back_inserter(waits));
        return std::nullopt;
    }
    send_off(std::move(draft.flight));
    return std::move(draft.command);
}

void PlanApplier::applied(const state::Effects& effects) {
    if (effects.command != state::CommandType::PlanResults) {
        return;
    }
    const auto is_marked = [&](const InFlight& flight) {
        return std::ranges::any_of(
                   effects.evals, [&](const auto& eval) { return flight.marks.contains(eval->id); }
               ) ||
               std::ranges::any_of(effects.allocs, [&](const auto& change) {
                   return change.created && flight.marks.contains(change.id);
               });
    };
    for (InFlight& flight : in_flight_) {
        if (!flight.applied && is_marked(flight)) {
            flight.applied = true;
            count(flight.takes, -1);
            return;
        }
    }
}

void PlanApplier::finished(Ticket ticket, const Result<Index>& result) {
    const auto at = std::ranges::find(in_flight_, ticket, &InFlight::ticket);
    if (at == in_flight_.end()) {
        return;
    }
    if (!at->applied) {
        count(at->takes, -1);
    }
    for (PlanOutcome& outcome : at->outcomes) {
        if (result) {
            outcome.result.alloc_index = *result;
            outcome.result.refresh_index = outcome.complete ? Index{} : *result;
        } else {
            outcome.failed = true;
            outcome.complete = false;
        }
        outcomes_.push_back(std::move(outcome));
    }
    for (PlanOutcome& outcome : at->refused) {
        if (result) {
            outcome.result.refresh_index = *result;
        }
        outcomes_.push_back(std::move(outcome));
    }
    in_flight_.erase(at);
}

}  // namespace nl::server
