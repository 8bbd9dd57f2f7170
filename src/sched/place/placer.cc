#include "sched/place/placer.h"

#include "base/check.h"
#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"
#include "model/csi_use.h"
#include "sched/feasible/operators.h"
#include "sched/place/placer_pass.h"
#include "sched/place/submitter_items.h"
#include "sched/reconcile/update_kind.h"
#include "sched/turn.h"
#include "state/queries/job_allocs.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace nl::sched {
namespace {

bool is_live(const ExistingAlloc& alloc) {
    return alloc.desired == model::AllocDesiredStatus::Run && !model::is_terminal(alloc.client);
}

Algorithm algorithm_for(const state::Snapshot& snapshot, const model::Job& job) {
    std::string_view name = snapshot.scheduler_config().scheduler_algorithm;
    if (const model::NodePool* pool = snapshot.node_pool(job.node_pool);
        pool != nullptr && pool->scheduler_configuration &&
        !pool->scheduler_configuration->scheduler_algorithm.empty()) {
        name = pool->scheduler_configuration->scheduler_algorithm;
    }
    if (!job.scheduler_algorithm.empty()) {
        name = job.scheduler_algorithm;
    }
    return name == "spread" ? Algorithm::Spread : Algorithm::Binpack;
}

bool preemption_enabled(const state::Snapshot& snapshot, std::string_view type) {
    const model::SchedulerConfiguration& config = snapshot.scheduler_config();
    if (!config.preemption_config) {
        return false;
    }
    const model::PreemptionConfig& allowed = *config.preemption_config;
    return (type == "system" && allowed.system_scheduler_enabled) ||
           (type == "sysbatch" && allowed.sys_batch_scheduler_enabled) ||
           (type == "batch" && allowed.batch_scheduler_enabled) ||
           (type == "service" && allowed.service_scheduler_enabled);
}

}  // namespace

Placer::~Placer() = default;

Placer::Placer(
    const Input& input,
    const model::Job& job,
    Rng& rng,
    std::span<const model::Job* const> older,
    NodeScope scope
)
    : snapshot_(input.snapshot),
      in_(input),
      job_(job),
      rng_(rng),
      algorithm_(algorithm_for(snapshot_, job)),
      may_preempt_(preemption_enabled(snapshot_, job.type)),
      candidates_(snapshot_, job, input.unreachable, older, scope),
      packing_(snapshot_, regexes_),
      quota_(snapshot_, job.namespace_, job.region) {
    for (const NodeTaken& taken : input.taken) {
        if (const auto position = candidates_.position_of(taken.node)) {
            const state::ResourceSum sum{
                .cpu = taken.cpu, .memory_mb = taken.memory_mb, .disk_mb = taken.disk_mb
            };
            candidates_.use(*position, sum, 1, taken.allocs);
        }
    }
    if (input.turn != nullptr) {
        for (const Uuid& id : input.turn->ended) {
            assume_ended(id);
        }
        for (const Reservation& reservation : input.turn->reservations) {
            withhold(reservation);
        }
    }
    keep_rooms();
    const auto note = [&](const std::vector<model::Constraint>& constraints,
                          std::string_view group) {
        for (const auto& c : constraints) {
            if (c.operand == "distinct_property") {
                distinct_[{c.l_target, std::string(group)}];
            } else if (c.operand == "distinct_hosts" && group.empty()) {
                counts_job_allocs_ = true;
            }
        }
    };
    const auto note_version = [&](const model::Job* version) {
        note(version->constraints, "");
        for (const auto& group : version->task_groups) {
            note(group.constraints, group.name);
            for (const auto& task : group.tasks) {
                note(task.constraints, group.name);
            }
        }
    };
    note_version(&job);
    std::ranges::for_each(older, note_version);
    if (counts_job_allocs_) {
        job_allocs_.assign(candidates_.size(), 0);
    }
}

Placer::Group& Placer::group_of(std::string_view name) {
    if (const auto found = groups_by_name_.find(name); found != groups_by_name_.end()) {
        return *found->second;
    }
    groups_.push_back(std::make_unique<Group>());
    groups_.back()->name = name;
    groups_by_name_.emplace(groups_.back()->name, groups_.back().get());
    groups_.back()->collisions.assign(candidates_.size(), 0);
    return *groups_.back();
}

void Placer::count(
    const model::Node& node,
    std::optional<std::uint32_t> position,
    std::string_view group_name,
    std::int64_t sign
) {
    Group& group = group_of(group_name);
    if (position) {
        const auto step = static_cast<std::uint32_t>(sign);
        group.collisions[*position] += step;
        if (counts_job_allocs_) {
            job_allocs_[*position] += step;
        }
    }
    group.moves.emplace_back(&node, sign);
    if (sign < 0 && !distinct_.empty()) {
        // A value that was used up may be free again, on other nodes too.
        for (const auto& pass : passes_) {
            for (const auto& [refused, why] : pass->refused) {
                if (!why.exhausted) {
                    pass->try_again.push_back(refused);
                }
            }
        }
    }
    for (auto& [key, counts] : distinct_) {
        if (key.second.empty() || key.second == group_name) {
            std::string scratch;
            if (const auto value = resolve_target(key.first, node, scratch)) {
                counts[std::string(*value)] += sign;
            }
        }
    }
    for (Pass* pass : group.passes) {
        for (std::size_t a = 0; a < pass->spread_values.size(); ++a) {
            if (position) {
                pass->spread->add(a, pass->spread->value(a, *position), sign);
                continue;
            }
            std::string scratch;
            const auto& [attribute, numbers] = pass->spread_values[a];
            const auto value = resolve_target(attribute, node, scratch);
            const auto number = value ? numbers.find(*value) : numbers.end();
            if (number != numbers.end()) {
                pass->spread->add(a, number->second, sign);
            }
        }
    }
}

void Placer::changed(std::uint32_t position) {
    changes_.push_back(position);
    for (Pass* pass : active_passes_) {
        rescore(*pass, position);
        pass->changes_seen = changes_.size();
    }
}

void Placer::rescore(Pass& pass, std::uint32_t position) {
    if (!pass.refused.empty()) {
        pass.refused.erase(position);
    }
    if (!pass.evictions.empty()) {
        pass.evictions.erase(position);
    }
    if (pass.ranks_devices && pass.feasible[position] != 0) {
        score_devices(pass, position);
    }
    if (!pass.fits.empty() && pass.feasible[position] != 0) {
        score_packing(pass, position);
    }
    pass.ranker->node_changed(position);
}

void Placer::activate(Pass& pass) {
    if (!active_passes_.empty() && active_passes_.back() == &pass) {
        return;
    }
    constexpr std::size_t kMaxActivePasses = 16;
    std::erase(active_passes_, &pass);
    if (active_passes_.size() == kMaxActivePasses) {
        active_passes_.erase(active_passes_.begin());
    }
    active_passes_.push_back(&pass);
    const auto first_missed = changes_.begin() + static_cast<std::ptrdiff_t>(pass.changes_seen);
    for (const std::uint32_t position : std::set(first_missed, changes_.end())) {
        rescore(pass, position);
    }
    pass.changes_seen = changes_.size();
}

void Placer::add_existing(std::span<const ExistingAlloc> allocs) {
    NL_ASSERT(passes_.empty());
    existing_ = allocs;
    for (const ExistingAlloc& alloc : allocs) {
        if (!is_live(alloc)) {
            continue;
        }
        if (const model::Node* node = snapshot_.node(alloc.node_id)) {
            count(*node, position_of(alloc.node_id), alloc.group, 1);
        }
    }
}

void Placer::move(const ExistingAlloc& alloc, std::int64_t sign) {
    const auto view = snapshot_.alloc(alloc.id);
    NL_ASSERT(view.has_value());
    if (!view->holds_resources()) {
        return;
    }
    const bool known = sign < 0 ? released_.insert(alloc.id).second : released_.erase(alloc.id) > 0;
    const model::Node* node = snapshot_.node(alloc.node_id);
    if (!known || node == nullptr) {
        return;
    }
    const auto position = position_of(alloc.node_id);
    // One that was told to stop before counts for the job no more.
    if (is_live(alloc)) {
        count(*node, position, alloc.group, sign);
    }
    const state::ResourceSum takes = view->takes();
    if (quota_) {
        quota_.add(quota_.amounts(*view), sign);
        // Nodes whose cores or devices were too much for it have another chance.
        for (const auto& pass : passes_) {
            for (const auto& [refused, why] : pass->refused) {
                if (why.by_quota) {
                    pass->try_again.push_back(refused);
                }
            }
        }
    }
    if (position) {
        candidates_.use(*position, takes, sign);
        uses_.erase(*position);
        if (view->own_resources() != nullptr) {
            touched_.insert(*position);
        }
        changed(*position);
    }
}

void Placer::release(const ExistingAlloc& alloc) {
    move(alloc, -1);
}

void Placer::take_back(const ExistingAlloc& alloc) {
    move(alloc, 1);
}

// --- choosing ---

NodeUse Placer::make_use(std::uint32_t position, std::span<const Uuid> without) const {
    const model::Node& node = candidates_.node(position);
    NodeUse use(node, gives_item_cores(node));
    for (const state::AllocView alloc : state::assigned_allocs(snapshot_, node.id)) {
        if (!released_.contains(alloc.id()) &&
            std::ranges::find(without, alloc.id()) == without.end()) {
            use.add(*alloc.own_resources());
        }
    }
    if (const auto kept = kept_.find(position); kept != kept_.end()) {
        for (const state::KeptRoom& room : kept->second) {
            if (room.alloc.own_resources() != nullptr &&
                std::ranges::find(without, room.alloc.id()) == without.end()) {
                use.add(*room.alloc.own_resources());
            }
        }
    }
    if (const auto given = assigned_.find(position); given != assigned_.end()) {
        for (const auto& resources : given->second) {
            use.add(resources);
        }
    }
    return use;
}

NodeUse& Placer::use_of(std::uint32_t position) {
    auto at = uses_.find(position);
    if (at == uses_.end()) {
        at = uses_.emplace(position, make_use(position, {})).first;
    }
    return at->second;
}

bool Placer::breaks_distinct(const Pass& pass, std::uint32_t position, std::string& why) {
    const Feasibility& rules = pass.feasibility;
    if ((rules.distinct_hosts_of_job() && job_allocs_[position] > 0) ||
        (rules.distinct_hosts_of_group() && pass.counts.collisions[position] > 0)) {
        why = "distinct_hosts";
        return true;
    }
    for (const DistinctProperty& rule : rules.distinct_properties()) {
        std::string scratch;
        const auto value = resolve_target(rule.attribute, candidates_.node(position), scratch);
        if (!value) {
            why = fmt::format("missing property {}", rule.attribute);
            return true;
        }
        const auto counts = distinct_.find({rule.attribute, rule.group});
        if (counts == distinct_.end()) {
            continue;
        }
        const auto used = counts->second.find(std::string(*value));
        if (used != counts->second.end() && used->second >= rule.limit) {
            why = fmt::format(
                "distinct_property: {}={} used by {} allocs", rule.attribute, *value, used->second
            );
            return true;
        }
    }
    return false;
}

std::string Placer::volume_waits_elsewhere(const Pass& pass, std::uint32_t position) const {
    std::string waits;
    for (const Feasibility::StickyVolume& volume : pass.feasibility.sticky_volumes()) {
        const auto there = position_of(volume.node_id);
        const auto last = snapshot_.alloc(volume.alloc_id);
        const bool in_use = (last && !last->terminal() && !released_.contains(last->id())) ||
                            (there && pass.counts.collisions[*there] > 0);
        if (!in_use && there == position) {
            return "";
        }
        waits = in_use ? waits : volume.reason;
    }
    return waits;
}

std::string Placer::volume_being_written(const Pass& pass, std::uint32_t position) const {
    for (const auto& [label, own] : pass.group.volumes) {
        if (!model::writes_host_volume(own) || own.per_alloc) {
            continue;
        }
        for (const auto& counts : groups_) {
            const model::TaskGroup* group =
                counts->collisions[position] > 0 ? find_group(pass.job, counts->name) : nullptr;
            if (group != nullptr && std::ranges::any_of(group->volumes, [&](const auto& entry) {
                    const model::VolumeRequest& other = entry.second;
                    return model::writes_host_volume(other) && !other.per_alloc &&
                           other.source == own.source &&
                           (model::is_only_writer(own) || model::is_only_writer(other));
                })) {
                return own.source;
            }
        }
    }
    return "";
}

std::string Placer::volume_problem(Pass& pass, std::uint32_t position, std::uint32_t name_index) {
    if (pass.group.volumes.empty()) {
        return "";
    }
    const model::Node& node = candidates_.node(position);
    const std::string* why = pass.feasibility.check_index(node, name_index);
    if (why == nullptr && model::mounts_csi_volumes(pass.group)) {
        why = pass.feasibility.check_csi_limits(node, name_index, planned_volumes_[position]);
    }
    if (why != nullptr) {
        return *why;
    }
    if (const std::string source = volume_being_written(pass, position); !source.empty()) {
        return fmt::format("volume \"{}\" {}", source, model::kOneWriterPhrase);
    }
    return volume_waits_elsewhere(pass, position);
}

std::optional<Placed> Placer::note_volumes(
    const Pass& pass, const PlaceRequest& request, std::optional<Placed> placed
) {
    if (placed && model::mounts_csi_volumes(pass.group)) {
        planned_volumes_[placed->position].merge(pass.feasibility.csi_volumes(request.name_index));
    }
    return placed;
}

bool Placer::accept(Pass& pass, std::uint32_t position, const PlaceRequest& request) {
    std::string why;
    if (breaks_distinct(pass, position, why)) {
        pass.refused[position] = {std::move(why), false};
        return false;
    }
    why = request.is_spare && candidate(position).id == request.previous->node_id
              ? std::string(model::kNodeUnreachablePhrase)
              : volume_problem(pass, position, request.name_index);
    if (!why.empty()) {
        pass.refused[position] = {std::move(why), false};
        pass.try_again.push_back(position);
        return false;
    }
    pass.assigned.reset();
    if (pass.assigns) {
        auto assigned = use_of(position).assign(pass.group, pass.base, regexes_, rng_);
        if (!assigned) {
            pass.refused[position] = {std::move(assigned.error()), true};
            return false;
        }
        pass.assigned = std::move(*assigned);
    }
    // Cores and devices are known only now, and so is the node with its pool.
    if (quota_ && (pass.assigned || quota_.looks_at_nodes())) {
        const state::HeldResources takes =
            pass.assigned ? state::held_by(*pass.assigned) : state::HeldResources{.sum = pass.ask};
        if (over_quota(pass, takes, &candidates_.node(position))) {
            pass.assigned.reset();
            pass.refused[position] = {"quota: " + quota_why_, true, true};
            return false;
        }
    }
    return true;
}

/// What one name index was refused another may be given, and what was refused before something
/// went may be given now.
void Placer::try_again_for(Pass& pass) {
    for (const std::uint32_t position : std::exchange(pass.try_again, {})) {
        pass.refused.erase(position);
        pass.ranker->node_changed(position);
    }
}

Placed Placer::commit(Pass& pass, std::uint32_t position, double score) {
    state::ResourceSum takes = pass.ask;
    if (!pass.extra_cpu.empty()) {
        takes.cpu += pass.extra_cpu[position];
    }
    if (quota_) {
        const state::HeldResources held =
            pass.assigned ? state::held_by(*pass.assigned) : state::HeldResources{.sum = takes};
        quota_.add(quota_.amounts(held, secrets_of(pass.group), &candidates_.node(position)), 1);
    }
    if (pass.assigned) {
        touched_.insert(position);
        // Made from what was given before, if it is made only now.
        use_of(position).add(*pass.assigned);
        assigned_[position].push_back(*pass.assigned);
    }
    candidates_.use(position, takes, 1);
    const model::Node& node = candidates_.node(position);
    // The plan needs the node's ID later, and reading it would otherwise miss the cache.
    __builtin_prefetch(&node.id);
    count(node, position, pass.group.name, 1);
    changed(position);
    return {position, score, std::exchange(pass.assigned, {}), {}};
}

std::vector<std::uint32_t> Placer::penalized(const PlaceRequest& request) const {
    std::vector<std::uint32_t> out;
    if (!request.is_reschedule) {
        return out;
    }
    const auto add = [&](const Uuid& node) {
        if (const auto position = position_of(node)) {
            out.push_back(*position);
        }
    };
    if (request.previous != nullptr) {
        add(request.previous->node_id);
    }
    if (request.tracker) {
        for (const auto& event : request.tracker->events) {
            add(event.prev_node_id);
        }
    }
    return out;
}

bool Placer::over_quota(Pass& pass, const state::HeldResources& more, const model::Node* node) {
    pass.over_quota = false;
    if (quota_) {
        if (auto why = quota_.exceeded(quota_.amounts(more, secrets_of(pass.group), node))) {
            quota_why_ = std::move(*why);
            pass.over_quota = true;
        }
    }
    return pass.over_quota;
}

std::optional<Placed> Placer::place(const PlaceRequest& request) {
    NL_ASSERT(request.job != nullptr);
    Pass& p = pass(*request.job, request.group);
    const bool tells = p.scores_told < kOwnScoresMax;
    if (tells) {
        p.first_scores = p.ranker->top(kScoresShown);
        if (!p.at_first) {
            p.at_first = metric(p);
        } else {
            p.at_first->score_meta_data = shown_scores(p);
        }
    }
    auto placed = note_volumes(p, request, find_place(p, request));
    if (placed && tells) {
        ++p.scores_told;
        placed->metrics = *p.at_first;
    }
    if (!placed && p.over_quota) {
        quota_reached_ = quota_.name();
    }
    return placed;
}

std::optional<Placed> Placer::find_place(Pass& p, const PlaceRequest& request) {
    if (over_quota(p, {.sum = p.ask, .millicores = p.millicores})) {
        return std::nullopt;
    }
    try_again_for(p);
    if (!request.only_node.is_nil()) {
        const auto position = position_of(request.only_node);
        const auto score = position ? p.ranker->score_of(*position) : std::nullopt;
        return score && accept(p, *position, request) ? std::optional(commit(p, *position, *score))
                                                      : std::nullopt;
    }
    if (const auto home = home_of(p, request)) {
        const auto score = home->position ? p.ranker->score_of(*home->position) : std::nullopt;
        if (score && accept(p, *home->position, request)) {
            return commit(p, *home->position, *score);
        }
        if (must_wait_for(p, *home)) {
            return home->position ? preempt(p, request, home->position) : std::nullopt;
        }
    }
    const auto again = penalized(request);
    const auto choice = p.ranker->best(
        [&](std::uint32_t position) {
            return accept(p, position, request) ? Verdict::Take : Verdict::Never;
        },
        again
    );
    if (!choice) {
        p.over_quota =
            std::ranges::any_of(p.refused, [](const auto& r) { return r.second.by_quota; });
        return request.is_spare ? std::nullopt : preempt(p, request, std::nullopt);
    }
    return commit(p, choice->node, choice->score);
}

std::optional<Placed> Placer::place_on(std::uint32_t position, const PlaceRequest& request) {
    Pass& p = pass(*request.job, request.group);
    if (over_quota(p, {.sum = p.ask, .millicores = p.millicores})) {
        quota_reached_ = quota_.name();
        return std::nullopt;
    }
    try_again_for(p);
    const auto score = p.ranker->score_of(position);
    if (!score || !accept(p, position, request)) {
        return note_volumes(p, request, preempt(p, request, position));
    }
    return note_volumes(p, request, commit(p, position, *score));
}

// --- making room ---

namespace {

/// What on one node may make room for a job.
struct Evictable {
    std::vector<Victim> victims;
    /// What stops anyway, and the room that it leaves.
    std::vector<Uuid> ending;
    Room soon;
};

/// Returns the CSI plugins that the node needs: for volumes that are mounted there or being
/// released, and for those of the job that is being placed.
std::set<std::string_view> plugins_in_use(
    const state::Snapshot& snapshot, const Uuid& node, const model::Job& job
) {
    std::set<std::string_view> out;
    const auto add = [&](const std::string& ns, const model::TaskGroup& group, std::uint32_t index
                     ) {
        for (const auto& [id, request] : model::csi_requests(group, index)) {
            if (const model::CSIVolume* volume = snapshot.csi_volume(ns, id)) {
                out.insert(volume->plugin_id);
            }
        }
    };
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (alloc.holds_resources()) {
            add(alloc.namespace_(), alloc.group(), alloc.name_index());
        }
    }
    for (const model::TaskGroup& group : job.task_groups) {
        add(job.namespace_, group, 0);
    }
    for (const model::CSIVolume& volume : snapshot.csi_volumes()) {
        if (std::ranges::count(volume.kept.claims, node, &model::CSIClaim::node_id) > 0) {
            out.insert(volume.plugin_id);
        }
    }
    return out;
}

/// Without its plugin, a volume can be neither mounted nor unmounted.
bool runs_plugin_in_use(
    const state::Snapshot& snapshot, const state::AllocView& alloc, const model::Job& job
) {
    if (!model::runs_csi_plugin(alloc.group())) {
        return false;
    }
    const auto in_use = plugins_in_use(snapshot, alloc.node_id(), job);
    return std::ranges::any_of(alloc.group().tasks, [&](const model::Task& task) {
        return task.csi_plugin_config && in_use.contains(task.csi_plugin_config->id);
    });
}

Evictable evictable_on(
    const state::Snapshot& snapshot,
    const Uuid& node,
    const model::Job& job,
    const std::set<Uuid>& released
) {
    Evictable out;
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (alloc.server_terminal() && alloc.holds_resources()) {
            const state::ResourceSum takes = alloc.takes();
            out.ending.push_back(alloc.id());
            out.soon.cpu += takes.cpu;
            out.soon.memory += takes.memory_mb;
            out.soon.disk += takes.disk_mb;
            ++out.soon.allocs;
        }
        if (alloc.terminal() || released.contains(alloc.id()) ||
            alloc.job().priority + kPriorityDistance > job.priority ||
            (alloc.job_id() == job.id && alloc.namespace_() == job.namespace_) ||
            runs_plugin_in_use(snapshot, alloc, job)) {
            continue;
        }
        Victim v{alloc.id(), alloc.job().priority, alloc.takes()};
        const model::TaskGroup& group = alloc.group();
        v.max_parallel = group.migrate ? group.migrate->max_parallel : 0;
        out.victims.push_back(v);
    }
    return out;
}

Room operator+(const Room& a, const Room& b) {
    return {a.cpu + b.cpu, a.memory + b.memory, a.disk + b.disk, a.allocs + b.allocs};
}

std::vector<Uuid> ids_of(std::span<const Victim> victims, std::span<const std::size_t> chosen) {
    std::vector<Uuid> out;
    for (const std::size_t i : chosen) {
        out.push_back(victims[i].id);
    }
    return out;
}

}  // namespace

std::optional<Placer::Eviction> Placer::eviction(Pass& pass, std::uint32_t position) {
    const NodeColumns& c = candidates_.columns;
    const Evictable evictable =
        evictable_on(snapshot_, candidates_.node(position).id, job_, released_);
    const std::vector<Victim>& victims = evictable.victims;
    if (victims.empty()) {
        return std::nullopt;
    }
    const std::int64_t extra = pass.extra_cpu.empty() ? 0 : pass.extra_cpu[position];
    const Room needed{
        pass.ask.cpu + extra,
        pass.ask.memory_mb,
        pass.ask.disk_mb,
        c.max_allocs[position] > 0 ? 1 : 0
    };
    const Room free{
        c.cpu[position] - c.cpu_used[position],
        c.memory[position] - c.memory_used[position],
        c.disk[position] - c.disk_used[position],
        c.max_allocs[position] > 0 ? c.max_allocs[position] - c.live_allocs[position] : 0
    };
    /// Whom to send away; `gone` is out of the way already, `room` is what there is then.
    const auto choose = [&](const Room& room, std::span<const Uuid> gone) {
        return choose_victims(victims, needed, room, [&](std::span<const std::size_t> more) {
            if (!pass.assigns) {
                return true;
            }
            std::vector<Uuid> without = ids_of(victims, more);
            without.insert(without.end(), gone.begin(), gone.end());
            const NodeUse use = make_use(position, without);
            return use.assign(pass.group, pass.base, regexes_, rng_).has_value();
        });
    };
    const auto chosen = choose(free, {});
    if (chosen.empty()) {
        return std::nullopt;
    }
    // Nobody has to go for what will be free in a moment.
    if (!evictable.ending.empty() &&
        choose(free + evictable.soon, evictable.ending).size() < chosen.size()) {
        return std::nullopt;
    }
    Eviction out;
    out.victims = ids_of(victims, chosen);
    std::vector<std::int64_t> priorities;
    state::ResourceSum freed;
    for (const std::size_t i : chosen) {
        priorities.push_back(victims[i].priority);
        freed += victims[i].takes;
    }
    if (pass.assigns) {
        const NodeUse use = make_use(position, out.victims);
        auto assigned = use.assign(pass.group, pass.base, regexes_, rng_);
        NL_ASSERT(assigned.has_value());
        out.assigned = std::move(*assigned);
    }
    out.parts = pass.ranker->parts_of(position, false);
    const std::int64_t cpu_after = c.cpu_used[position] - freed.cpu + needed.cpu;
    const std::int64_t memory_after = c.memory_used[position] - freed.memory_mb + needed.memory;
    out.parts.binpack =
        fit_score(algorithm_, c.cpu[position], c.memory[position], cpu_after, memory_after) /
        kMaxFit;
    out.parts.has_preemption = true;
    out.parts.preemption = preemption_score(priorities);
    out.score = out.parts.normalized();
    return out;
}

std::optional<Placed> Placer::preempt(
    Pass& pass, const PlaceRequest& request, std::optional<std::uint32_t> only
) {
    if (!may_preempt_) {
        return std::nullopt;
    }
    std::optional<std::uint32_t> best;
    const auto consider = [&](std::uint32_t position) {
        // What depends on the other placements may have changed since the eviction was worked out.
        std::string why;
        if (pass.feasible[position] == 0 || breaks_distinct(pass, position, why) ||
            !volume_problem(pass, position, request.name_index).empty()) {
            return;
        }
        auto at = pass.evictions.find(position);
        if (at == pass.evictions.end()) {
            at = pass.evictions.emplace(position, eviction(pass, position)).first;
        }
        if (!at->second) {
            return;
        }
        // Spread and anti-affinity move while the plan grows; the rest of the score stands.
        const ScoreParts now = pass.ranker->parts_of(position, false);
        at->second->parts.spread = now.spread;
        at->second->score = at->second->parts.normalized();
        if (!best || pass.ranker->better(
                         at->second->score, position, pass.evictions.at(*best)->score, *best
                     )) {
            best = position;
        }
    };
    if (only) {
        consider(*only);
    } else {
        for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
            consider(position);
        }
    }
    if (!best) {
        return std::nullopt;
    }
    const Eviction chosen = std::move(*pass.evictions.at(*best));
    for (const Uuid& id : chosen.victims) {
        const auto view = snapshot_.alloc(id);
        NL_ASSERT(view.has_value());
        released_.insert(id);
        if (quota_ && quota_.covers(view->namespace_())) {
            quota_.add(quota_.amounts(*view), -1);
        }
        candidates_.use(*best, view->takes(), -1);
    }
    uses_.erase(*best);
    touched_.insert(*best);
    pass.assigned = chosen.assigned;
    Placed placed = commit(pass, *best, chosen.score);
    placed.preempted = chosen.victims;
    return placed;
}

// --- in place ---

Feasibility& Placer::current_rules(const model::TaskGroup& group) {
    std::unique_ptr<Feasibility>& rules = in_place_[group.name];
    if (rules == nullptr) {
        rules = std::make_unique<Feasibility>(job_, group, snapshot_, regexes_);
    }
    return *rules;
}

std::set<Uuid> Placer::find_not_distinct() {
    const auto is_older = [&](const ExistingAlloc* alloc) {
        return alloc->job->version != job_.version || alloc->job->create_index != job_.create_index;
    };
    std::vector<const ExistingAlloc*> staying;
    for (const ExistingAlloc& alloc : existing_) {
        if (is_live(alloc) && !alloc.canary && alloc.node != NodeCondition::Down &&
            alloc.client != model::AllocClientStatus::Unknown) {
            staying.push_back(&alloc);
        }
    }
    // Allocations of the current version stay. Of the others, low indexes do, as in scaling down.
    std::ranges::sort(staying, {}, [&](const ExistingAlloc* alloc) {
        return std::tuple(is_older(alloc), alloc->name_index, alloc->id);
    });
    // By group ("" for the whole job), attribute and value.
    using Key = std::tuple<std::string, std::string, std::string>;
    std::map<Key, std::int64_t> used;
    std::set<Uuid> out;
    for (const ExistingAlloc* alloc : staying) {
        const model::TaskGroup* group = find_group(job_, alloc->group);
        const model::Node* node = snapshot_.node(alloc->node_id);
        if (group == nullptr || node == nullptr) {
            continue;
        }
        const Feasibility& rules = current_rules(*group);
        std::vector<DistinctProperty> limits = rules.distinct_properties();
        if (rules.distinct_hosts_of_job() || rules.distinct_hosts_of_group()) {
            limits.push_back(
                {"${node.unique.id}", 1, rules.distinct_hosts_of_job() ? "" : group->name}
            );
        }
        std::set<Key> keys;
        bool fits = true;
        for (const DistinctProperty& rule : limits) {
            std::string scratch;
            const auto value = resolve_target(rule.attribute, *node, scratch);
            const Key key{rule.group, rule.attribute, value.value_or("")};
            fits = fits && value.has_value() && used[key] < rule.limit;
            keys.insert(key);
        }
        if (!fits && is_older(alloc)) {
            out.insert(alloc->id);
            continue;
        }
        for (const Key& key : keys) {
            ++used[key];
        }
    }
    return out;
}

bool Placer::allows_in_place(const ExistingAlloc& alloc, const model::TaskGroup& group) {
    const state::Slot slot = snapshot_.node_slot(alloc.node_id);
    if (slot == state::kNoSlot) {
        return false;
    }
    const model::Node& node = *snapshot_.node_at(slot);
    Feasibility& rules = current_rules(group);
    const state::NodeChunk& chunk = snapshot_.columns().chunk_of(slot);
    const std::pair key{group.name, chunk.computed_class[state::Columns::place_of(slot)]};
    auto known = in_place_class_.find(key);
    if (known == in_place_class_.end()) {
        const bool allows =
            rules.check_scope(node) == nullptr && rules.check_class(node) == nullptr;
        known = in_place_class_.emplace(key, allows).first;
    }
    if (!known->second || rules.check_node(node) != nullptr) {
        return false;
    }
    if (!rules.distinct_hosts_of_job() && !rules.distinct_hosts_of_group() &&
        rules.distinct_properties().empty()) {
        return true;
    }
    if (!not_distinct_) {
        not_distinct_ = find_not_distinct();
    }
    return !not_distinct_->contains(alloc.id);
}

}  // namespace nl::sched
