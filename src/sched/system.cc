#include "sched/system.h"

#include "base/check.h"
#include "sched/assemble.h"
#include "sched/causes.h"
#include "sched/place/placer.h"
#include "sched/reconcile/reconcile.h"
#include "sched/reconcile/update_kind.h"
#include "state/queries/region_jobs.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include "model/node_problems.h"

namespace nl::sched {
namespace {

using model::AllocClientStatus;
using model::AllocDesiredStatus;

/// Since when the node takes work.
WallTime came_at(const model::Node& node) {
    const WallTime since{node.status_updated_at * 1'000'000'000};
    return node.last_drain ? std::max(since, node.last_drain->updated_at) : since;
}

/// Whether a periodic job has not been launched again since.
bool is_newest_launch(const state::Snapshot& snapshot, const model::Job& run) {
    const auto parent =
        run.parent_id.empty() ? nullptr : snapshot.job(run.namespace_, run.parent_id);
    return parent == nullptr || !parent->periodic ||
           std::ranges::none_of(
               snapshot.jobs_of_parent(run.namespace_, run.parent_id),
               [&](const state::JobRow& row) { return row.job->create_index > run.create_index; }
           );
}

/// Running, and found healthy where that is looked at.
bool is_well(const ExistingAlloc& alloc) {
    return alloc.desired == AllocDesiredStatus::Run && alloc.client == AllocClientStatus::Running &&
           !alloc.away &&
           (alloc.recovered ||
            alloc.healthy.value_or(alloc.deployment_id.is_nil() || alloc.updated_in_place));
}

class SystemPass {
public:
    SystemPass(const Input& in, std::shared_ptr<const model::Job> job, Rng& rng)
        : in_(in),
          job_(std::move(job)),
          allocs_(existing_allocs(in.snapshot, in.eval.namespace_, in.eval.job_id, in.now)),
          history_(read_history(in.snapshot, job_.get())),
          assembly_(in, job_, rng) {
        look_at_deployment(in_.snapshot.latest_deployment(in_.eval.namespace_, in_.eval.job_id));
        if (job_ != nullptr && !job_->stop) {
            choose_versions();
            placer_.emplace(in_, *job_, rng, placeable_older_versions());
            placer_->add_existing(allocs_);
        }
        // Whoever registers it, or has it evaluated, wants it wherever it can be.
        is_run_ = placer_ && job_->type == "sysbatch" && in.proposed == nullptr &&
                  in.eval.triggered_by != "job-register";
        if (is_run_) {
            const auto is_own = [this](const ExistingAlloc& alloc) { return is_current(alloc); };
            run_goes_on_ = std::ranges::none_of(allocs_, is_own) ||
                           std::ranges::any_of(allocs_, [&](const ExistingAlloc& alloc) {
                               return is_own(alloc) && !model::is_terminal(alloc.client);
                           });
            is_newest_ = is_newest_launch(in.snapshot, *job_);
        }
    }

    model::Plan run() {
        const model::Deployment* latest =
            in_.snapshot.latest_deployment(in_.eval.namespace_, in_.eval.job_id);
        for (ExistingAlloc& alloc : allocs_) {
            look_at(alloc);
        }
        if (placer_) {
            for (const auto& group : job_->task_groups) {
                cover(group);
            }
        }
        finish_deployment();
        // An update that no node has room for must not be shown the previous version's success.
        const bool is_stuck = failures_ > 0 && !goes_on_ && latest != nullptr &&
                              latest->job_version != job_->version &&
                              std::ranges::any_of(updates_, [](const auto& group) {
                                  return !group.second.empty();
                              });
        assembly_.use_deployment(changes_, is_stuck ? nullptr : latest);
        assembly_.annotate(changes_);
        return assembly_.finish(placer_ ? &*placer_ : nullptr);
    }

private:
    // --- the deployment of a job whose update block asks for steps

    void end_deployment(
        const model::Deployment& d, model::DeploymentStatus status, std::string description
    ) {
        changes_.deployment_updates.push_back({d.id, status, std::move(description)});
    }

    void look_at_deployment(const model::Deployment* latest) {
        using Status = model::DeploymentStatus;
        in_turn_ = job_ != nullptr && in_.proposed == nullptr &&
                   state::has_multiregion_deployment(in_.snapshot, *job_);
        if (latest == nullptr) {
            waits_for_turn_ = in_turn_;
            return;
        }
        const bool active = model::is_active(latest->status);
        if (job_ == nullptr || job_->stop) {
            if (active) {
                end_deployment(*latest, Status::Cancelled, "Cancelled because job is stopped");
            }
        } else if (latest->job_create_index != job_->create_index ||
                   latest->job_version != job_->version) {
            if (active) {
                end_deployment(*latest, Status::Cancelled, "Cancelled due to newer version of job");
            }
            waits_for_turn_ = in_turn_;
            if (history_.inherits_failure && !in_turn_) {
                changes_.new_deployment = inherited_failure(*job_, *latest);
                deployment_ = latest;
            }
        } else if (!model::is_in_place(latest->status) && latest->status != Status::Cancelled) {
            deployment_ = latest;
            waits_for_turn_ = latest->status == Status::Pending;
        }
    }

    void choose_versions() {
        for (const ExistingAlloc& alloc : allocs_) {
            by_group_[alloc.group].push_back(&alloc);
        }
        for (const model::TaskGroup& group : job_->task_groups) {
            const auto& allocs = by_group_[group.name];
            const bool has_outdated =
                group.update && group.update->canary > 0 &&
                std::ranges::any_of(allocs, [&](const ExistingAlloc* alloc) {
                    return alloc->desired == AllocDesiredStatus::Run &&
                           !model::is_terminal(alloc->client) && !alloc->canary &&
                           !is_current(*alloc) && needs_trial(*alloc->job, *job_, group.name);
                });
            const GroupVersions::Rollout rollout{
                .deployment = deployment_, .has_outdated = has_outdated
            };
            versions_.try_emplace(group.name, *job_, group, history_, allocs, rollout);
        }
    }

    /// Returns the older versions that GroupVersions::version_for may choose.
    std::vector<const model::Job*> placeable_older_versions() const {
        std::set<std::uint64_t> numbers;
        for (const auto& [group, versions] : versions_) {
            if (!versions.is_held() || versions.baseline() == nullptr) {
                continue;
            }
            numbers.insert(versions.baseline()->version);
            for (const ExistingAlloc* alloc : by_group_.at(group)) {
                numbers.insert(alloc->job->version);
            }
        }
        std::vector<const model::Job*> out = history_.older;
        std::erase_if(out, [&](const model::Job* v) { return !numbers.contains(v->version); });
        return out;
    }

    /// Whether an older version of the group may run on the node.
    bool fits(const model::Job& version, const model::TaskGroup& group, const model::Node& node) {
        Feasibility rules(version, *find_group(version, group.name), in_.snapshot, regexes_);
        return rules.check(node) == nullptr;
    }

    bool is_in_deployment(const ExistingAlloc& alloc) const {
        return deployment_ != nullptr && alloc.deployment_id == deployment_->id;
    }

    const model::DeploymentState* deployment_state(const model::TaskGroup& group) const {
        if (deployment_ == nullptr) {
            return nullptr;
        }
        const auto at = deployment_->task_groups.find(group.name);
        return at == deployment_->task_groups.end() ? nullptr : &at->second;
    }

    /// `canary` of a system job is a share of its nodes, in percent, rounded up; never more than
    /// max_parallel.
    static std::int64_t canaries_of(const model::UpdateStrategy& update, std::int64_t nodes) {
        const std::int64_t share = (nodes * std::min<std::int64_t>(update.canary, 100) + 99) / 100;
        return std::min({nodes, share, update.max_parallel});
    }

    void open_deployment(
        const model::TaskGroup& group, std::int64_t updates, std::int64_t placed, bool canaries
    ) {
        const auto in_place = static_cast<std::int64_t>(in_place_[group.name].size());
        if (deployment_ != nullptr || updates + placed + (canaries ? 0 : in_place) == 0) {
            return;
        }
        const bool ran_before = std::ranges::any_of(allocs_, [&](const ExistingAlloc& alloc) {
            return alloc.group == group.name && alloc.job->version == job_->version &&
                   alloc.job->create_index == job_->create_index;
        });
        if (updates == 0 && ran_before && !canaries) {
            return;  // A node more is no new version.
        }
        if (!changes_.new_deployment) {
            changes_.new_deployment = new_deployment(*job_, in_.eval.priority);
        }
        model::DeploymentState state = new_deployment_state(*group.update);
        state.desired_total = updates + placed + in_place;
        state.desired_canaries = canaries ? canaries_of(*group.update, updates + placed) : 0;
        model::Deployment& d = *changes_.new_deployment;
        d.task_groups[group.name] = state;
        d.status_description = running_description(d);
        d.is_multiregion = in_turn_;
        if (waits_for_turn_) {
            d.status = model::DeploymentStatus::Pending;
            d.status_description = kWaitsForTurn;
        }
    }

    void finish_deployment() {
        if (deployment_ == nullptr || !model::is_active(deployment_->status) || goes_on_ ||
            waits_for_turn_) {
            return;
        }
        for (const auto& [name, state] : deployment_->task_groups) {
            if (state.desired_canaries > 0 && !state.promoted) {
                return;
            }
        }
        std::set<std::string_view> healthy;
        for (const ExistingAlloc& alloc : allocs_) {
            if (alloc.deployment_id != deployment_->id ||
                alloc.desired != AllocDesiredStatus::Run) {
                continue;
            }
            // One that has failed holds its node, and the deployment's end is not for us to say.
            const bool failed = alloc.client == AllocClientStatus::Failed;
            const bool lives = !model::is_terminal(alloc.client);
            if (failed || (lives && !alloc.healthy.value_or(false))) {
                return;
            }
            if (lives) {
                healthy.insert(alloc.group);
            }
        }
        if (healthy.size() < deployment_->task_groups.size()) {
            return;  // Its nodes are lost: nobody has seen it run.
        }
        if (in_turn_) {
            end_deployment(
                *deployment_, model::DeploymentStatus::Blocked, std::string(kWaitsForOthers)
            );
            return;
        }
        std::string description = "Deployment completed successfully";
        if (!full_nodes_.empty()) {
            constexpr std::size_t kNamesMax = 10;
            const std::size_t named = std::min(full_nodes_.size(), kNamesMax);
            description += fmt::format(
                ", except on nodes without room: {}{}",
                fmt::join(full_nodes_.begin(), std::next(full_nodes_.begin(), static_cast<long>(named)), ", "),
                named < full_nodes_.size() ? fmt::format(" and {} more", full_nodes_.size() - named) : ""
            );
        }
        end_deployment(*deployment_, model::DeploymentStatus::Successful, std::move(description));
    }

    /// What goes on under a new version is part of its deployment, which may consist of nothing
    /// else.
    void update_in_place(const model::TaskGroup& group) {
        const bool joins =
            (deployment_state(group) != nullptr && model::is_active(deployment_->status)) ||
            (changes_.new_deployment && changes_.new_deployment->task_groups.contains(group.name));
        for (const ExistingAlloc* alloc : in_place_[group.name]) {
            assembly_.update_in_place(*alloc, group.name, joins);
            goes_on_ = true;
        }
    }

    /// A promotion needs all of its canaries. If too few nodes are left for them, the deployment
    /// makes way for one whose canaries are a share of the remaining nodes.
    void restart_if_nodes_are_gone(const model::TaskGroup& group, std::int64_t candidates) {
        const model::DeploymentState* state = deployment_state(group);
        if (state == nullptr || deployment_->status != model::DeploymentStatus::Running ||
            in_turn_ || held_[group.name].empty() || !changes_.deployment_updates.empty()) {
            return;
        }
        candidates += std::ranges::count_if(by_group_[group.name], [&](const ExistingAlloc* alloc) {
            return alloc->desired == AllocDesiredStatus::Run &&
                   ((alloc->canary && is_in_deployment(*alloc)) ||
                    alloc->node == NodeCondition::Disconnected);
        });
        if (candidates < state->desired_canaries) {
            end_deployment(
                *deployment_,
                model::DeploymentStatus::Cancelled,
                "Cancelled because too few nodes are left for its canaries"
            );
            assembly_.follow_up({in_.now, "rolling-update", {}});
        }
    }

    // --- allocations

    bool is_current(const ExistingAlloc& alloc) const {
        return alloc.job->version == job_->version && alloc.job->create_index == job_->create_index;
    }

    /// Whether a node that has none of the group gets one.
    bool may_begin(const model::TaskGroup& group, const model::Node& node) const {
        if (!is_run_) {
            return true;
        }
        const ExistingAlloc* before = previous(group.name, node.id);
        const bool is_new = node.create_index > job_->job_modify_index ||
                            came_at(node) > WallTime{job_->submit_time};
        const Rules& rules = rules_of(
            before != nullptr && is_current(*before) ? Cause::Lost
            : is_new                                 ? Cause::NewNode
                                                     : Cause::Missing
        );
        return (!rules.goes_on || run_goes_on_) && (!rules.newest || is_newest_);
    }

    void stop(ExistingAlloc& alloc, std::string_view why, bool lost) {
        StopRequest request{.alloc = &alloc, .description = why};
        if (lost) {
            request.client_status = AllocClientStatus::Lost;
        }
        assembly_.stop(request);
        if (placer_) {
            placer_->release(alloc);
        }
        // The rest of the pass must not count it, for example as a canary.
        alloc.desired = AllocDesiredStatus::Stop;
        ++changes_.groups[std::string(alloc.group)].counts.stop;
    }

    /// Returns true if the evaluation asks for a failed system allocation to be replaced.
    bool is_retry_requested(const ExistingAlloc& alloc, const GroupVersions& versions) const {
        if (alloc.canary || (is_in_deployment(alloc) && model::is_active(deployment_->status))) {
            return false;
        }
        // `job run` and `job eval` retry approved tasks once, and never a replacement that they
        // have placed themselves. So does the return of the node or its agent.
        const bool is_node_back =
            in_.eval.triggered_by == "node-update" && in_.eval.node_id == alloc.node_id;
        const bool is_registered = (in_.eval.triggered_by == "job-register" || is_node_back) &&
                                   alloc.create_index < in_.eval.create_index;
        return alloc.reschedule || (is_registered && (!is_in_deployment(alloc) ||
                                                      versions.has_approved_tasks(*alloc.job)));
    }

    /// Decides about what is there; what stays holds its place on its node.
    void look_at(ExistingAlloc& alloc) {
        const model::TaskGroup* group = placer_ ? find_group(*job_, alloc.group) : nullptr;
        const bool finished = model::is_terminal(alloc.client);
        if (alloc.desired != AllocDesiredStatus::Run) {
            if (!finished && alloc.node == NodeCondition::Down) {
                stop(alloc, kStoppedLost, true);
            }
            return;
        }
        if (group == nullptr || group->count == 0) {
            if (!finished) {
                stop(alloc, kStoppedByUpdate, alloc.node == NodeCondition::Down);
            }
            return;
        }
        const GroupVersions& versions = versions_.at(group->name);
        // A canary took the place of the approved version, which returns when the deployment fails.
        if (alloc.canary && versions.has_failed() && versions.has_fallback() &&
            !versions.keeps_data() && placer_->position_of(alloc.node_id)) {
            if (!finished) {
                stop(alloc, kStoppedByUpdate, false);
            }
            return;
        }
        if (finished) {
            // A sysbatch task that ran under this version has run, whatever became of it; a system
            // task that failed for good waits for a change of the job or for an operator.
            const bool done = job_->type == "sysbatch" || alloc.client == AllocClientStatus::Failed;
            const bool is_baseline_attempt = versions.is_held() && !alloc.canary &&
                                             alloc.create_index > job_->job_modify_index;
            if ((is_current(alloc) || is_baseline_attempt) && done &&
                alloc.client != AllocClientStatus::Lost &&
                (job_->type == "sysbatch" ||
                 (alloc.next_allocation.is_nil() && !is_retry_requested(alloc, versions)))) {
                held_[std::string(alloc.group)].insert(alloc.node_id);
            }
            return;
        }
        switch (alloc.node) {
            case NodeCondition::Down:
                stop(alloc, kStoppedLost, true);
                return;
            case NodeCondition::Disconnected:
                held_[std::string(alloc.group)].insert(alloc.node_id);
                return;
            case NodeCondition::Draining:
            case NodeCondition::Ready:
                break;
        }
        if (alloc.migrate) {
            stop(
                alloc,
                alloc.node == NodeCondition::Draining ? kStoppedTainted : kStoppedByMigration,
                false
            );
            return;
        }
        // A second one on the same node is one too many.
        if (!held_[std::string(alloc.group)].insert(alloc.node_id).second) {
            stop(alloc, kStoppedByUpdate, false);
            return;
        }
        keep_or_update(alloc, *group);
        if (alloc.desired != AllocDesiredStatus::Run) {
            // The job no longer wants this node, so it does not count as unavailable.
            held_[std::string(alloc.group)].erase(alloc.node_id);
        }
    }

    /// Of the one allocation that holds its node's place.
    void keep_or_update(ExistingAlloc& alloc, const model::TaskGroup& group) {
        auto& changes = changes_.groups[group.name];
        const GroupVersions& versions = versions_.at(group.name);
        // Updating another deployment's canary in place would make it an ordinary instance.
        const bool is_stale_canary =
            versions.needs_canaries() && alloc.canary && !is_in_deployment(alloc);
        if (is_current(alloc) && !is_stale_canary) {
            if (!placer_->allows_in_place(alloc, group)) {
                stop(alloc, kStoppedTainted, false);
                return;
            }
            ++changes.counts.ignore;
            return;
        }
        const auto position = placer_->position_of(alloc.node_id);
        const model::Node& node = *in_.snapshot.node(alloc.node_id);
        const bool is_in_scope =
            in_pool(*job_, node.node_pool) && in_datacenters(*job_, node.datacenter);
        if (is_in_scope && (!position || model::has_full_disk(node.attributes))) {
            // Its node takes nothing new: the old one runs on, and no deployment waits for it.
            ++changes.counts.ignore;
        } else if (!placer_->allows_in_place(alloc, group)) {
            // The constraints of a held version do not apply yet.
            if (versions.is_held() && !alloc.canary && fits(*alloc.job, group, node)) {
                ++changes.counts.ignore;
            } else {
                stop(alloc, kStoppedTainted, false);
            }
        } else if (versions.has_failed()) {
            ++changes.counts.ignore;
        } else if (!is_stale_canary && find_group(*alloc.job, group.name) != nullptr &&
                   !needs_replacement(*alloc.job, *job_, group.name) &&
                   !(updates_in_steps(*job_, group) && needs_steps(*alloc.job, *job_, group.name))) {
            in_place_[std::string(alloc.group)].push_back(&alloc);
            ++changes.counts.in_place_update;
        } else {
            updates_[std::string(alloc.group)].push_back(&alloc);
        }
    }

    /// How many destructive updates may go at once: the group's max_parallel, counting what is
    /// being replaced and is not known to be well yet; canaries first where they are asked for.
    std::size_t update_limit(const model::TaskGroup& group, bool canaries, std::int64_t nodes)
        const {
        if (!group.update || group.update->max_parallel <= 0) {
            return allocs_.size();
        }
        if (waits_for_turn_ ||
            (deployment_ != nullptr && (deployment_->status == model::DeploymentStatus::Failed ||
                                        deployment_->status == model::DeploymentStatus::Paused))) {
            return 0;
        }
        auto limit = canaries ? canaries_of(*group.update, nodes) : group.update->max_parallel;
        for (const ExistingAlloc& alloc : allocs_) {
            if (alloc.group != group.name || alloc.desired != AllocDesiredStatus::Run ||
                alloc.job->version != job_->version) {
                continue;
            }
            const bool ours = is_in_deployment(alloc);
            if (ours && !alloc.healthy.value_or(true)) {
                return 0;
            }
            if (canaries ? ours && alloc.canary
                         : (ours ? !alloc.healthy.has_value()
                                 : alloc.client == AllocClientStatus::Pending)) {
                --limit;
            }
        }
        return static_cast<std::size_t>(std::max<std::int64_t>(limit, 0));
    }

    /// Positions of nodes that should have one and have none.
    std::vector<std::uint32_t> uncovered_nodes(const model::TaskGroup& group) {
        std::vector<std::uint32_t> out;
        const std::set<Uuid>& held = held_[group.name];
        const GroupVersions& versions = versions_.at(group.name);
        const model::Job* baseline = versions.is_held() ? versions.baseline() : nullptr;
        for (std::uint32_t i = 0; i < placer_->candidate_count(); ++i) {
            const model::Node& node = placer_->candidate(i);
            if (!held.contains(node.id) &&
                (placer_->refusal(i, group) == nullptr ||
                 (baseline != nullptr && fits(*baseline, group, node))) &&
                may_begin(group, node)) {
                out.push_back(i);
            }
        }
        return out;
    }

    /// How many that are well may be taken away so that no more than max_parallel nodes (or the
    /// canaries' share) are without, whatever an update that was given up has left behind.
    std::int64_t spare_ones(
        const model::TaskGroup& group, std::size_t uncovered, bool canaries, std::int64_t nodes
    ) {
        const std::int64_t well = std::ranges::count_if(allocs_, [&](const ExistingAlloc& alloc) {
            return alloc.group == group.name && is_well(alloc);
        });
        const auto all = static_cast<std::int64_t>(held_[group.name].size() + uncovered);
        const std::int64_t most =
            std::max(group.update->max_parallel, canaries ? canaries_of(*group.update, nodes) : 0);
        return most - (all - well);
    }

    void cover(const model::TaskGroup& group) {
        if (group.count == 0) {
            return;
        }
        auto& changes = changes_.groups[group.name];
        changes.group = &group;
        const bool in_steps = updates_in_steps(*job_, group);
        const model::DeploymentState* state = deployment_state(group);
        auto& updates = updates_[group.name];
        // What is not well is replaced first: that takes nothing away.
        std::ranges::stable_partition(updates, [](const auto* a) { return !is_well(*a); });
        const bool canaries = versions_.at(group.name).needs_canaries();
        // New canaries replace those of earlier versions, so that canaries do not accumulate.
        std::ranges::stable_partition(updates, [&](const auto* a) { return canaries && a->canary; });
        const std::vector<std::uint32_t> uncovered = uncovered_nodes(group);
        const auto nodes =
            state != nullptr
                ? state->desired_total
                : static_cast<std::int64_t>(held_[group.name].size() + uncovered.size());
        std::size_t limit = update_limit(group, canaries, nodes);
        auto placed_new = static_cast<std::int64_t>(uncovered.size());
        const std::size_t failed_before = failures_;
        if (in_steps && waits_for_turn_) {
            changes.counts.ignore += placed_new;
            goes_on_ = true;
        } else {
            changes.counts.place += placed_new;
            placed_new = place_new(group, uncovered, canaries, limit);
        }
        // A node without room is not a missing instance, and no deployment waits for it.
        const std::size_t too_full = failures_ - failed_before;
        goes_on_ |= uncovered.size() > too_full;
        auto updatable = std::ssize(updates);
        std::int64_t spare = in_steps ? spare_ones(group, uncovered.size() - too_full, canaries, nodes)
                                      : static_cast<std::int64_t>(updates.size());
        std::size_t postponed = 0;
        // Updated in place, but no faster than the others.
        std::vector<const ExistingAlloc*> stepped;
        for (const ExistingAlloc* alloc : updates) {
            if (limit == 0 || (spare <= 0 && is_well(*alloc))) {
                ++postponed;
                ++changes.counts.ignore;
                continue;
            }
            if (!canaries && !needs_replacement(*alloc->job, *job_, group.name)) {
                stepped.push_back(alloc);
                ++changes.counts.in_place_update;
            } else {
                ++(canaries ? changes.counts.canary : changes.counts.destructive_update);
                if (!place(group, *alloc, canaries)) {
                    --updatable;
                    continue;
                }
            }
            --limit;
            spare -= is_well(*alloc) ? 1 : 0;
        }
        goes_on_ |= updatable > 0;
        if (canaries) {
            const std::int64_t vacant = std::ranges::count_if(uncovered, [&](std::uint32_t i) {
                return placer_->refusal(i, group) == nullptr;
            });
            restart_if_nodes_are_gone(group, updatable + vacant - static_cast<std::int64_t>(too_full));
        }
        if (postponed > 0 && !in_steps) {
            const auto stagger = group.update ? group.update->stagger : Duration{};
            assembly_.follow_up({in_.now + stagger, "rolling-update", {}});
        }
        if (in_steps) {
            open_deployment(group, updatable, placed_new, canaries);
        }
        std::ranges::copy(stepped, std::back_inserter(in_place_[group.name]));
        update_in_place(group);
    }

    /// One on each of the nodes; returns how many found room on nodes that the current version
    /// may use. Canaries among them are taken from `limit`.
    std::int64_t place_new(
        const model::TaskGroup& group,
        const std::vector<std::uint32_t>& positions,
        bool canaries,
        std::size_t& limit
    ) {
        std::int64_t count = 0;
        for (const std::uint32_t i : positions) {
            const model::Node& node = placer_->candidate(i);
            const bool fits_current = placer_->refusal(i, group) == nullptr;
            // A node without one is the best to try a new version on.
            const bool trial = canaries && limit > 0 && fits_current;
            const ExistingAlloc* before = previous(group.name, node.id);
            const model::Job* version =
                trial ? job_.get() : versions_.at(group.name).version_for(0, before);
            if (version == job_.get() ? !fits_current : !fits(*version, group, node)) {
                // A canary can be placed here later, even though the baseline cannot.
                count += fits_current ? 1 : 0;
                continue;
            }
            const PlaceRequest request{
                .group = group.name, .canary = trial, .job = version, .previous = before
            };
            if (auto placed = placer_->place_on(i, request)) {
                count += fits_current ? 1 : 0;
                limit -= trial ? 1U : 0U;
                assembly_.place(request, std::move(*placed));
            } else {
                fail(request, i);
            }
        }
        return count;
    }

    void fail(const PlaceRequest& request, std::uint32_t position) {
        assembly_.fail(request, *placer_);
        full_nodes_.insert(placer_->candidate(position).name);
        ++failures_;
    }

    /// Returns false if the new version does not fit on the allocation's node, where the old one
    /// then keeps running.
    bool place(const model::TaskGroup& group, const ExistingAlloc& alloc, bool canary) {
        PlaceRequest request{
            .group = group.name,
            .canary = canary,
            .job = canary ? job_.get() : versions_.at(group.name).version_for(0, &alloc),
            .previous = &alloc
        };
        request.stop_previous = StopRequest{.alloc = &alloc, .description = kStoppedForUpdate};
        const auto position = placer_->position_of(alloc.node_id);
        NL_ASSERT(position.has_value());
        placer_->release(alloc);
        auto placed = placer_->place_on(*position, request);
        if (placed) {
            assembly_.place(request, std::move(*placed));
        } else {
            fail(request, *position);
            placer_->take_back(alloc);
        }
        return placed.has_value();
    }

    /// The last allocation of the group on the node, which a new one follows.
    const ExistingAlloc* previous(std::string_view group, const Uuid& node) const {
        const ExistingAlloc* last = nullptr;
        for (const ExistingAlloc& alloc : allocs_) {
            if (alloc.group == group && alloc.node_id == node && alloc.next_allocation.is_nil() &&
                (last == nullptr || alloc.started_at > last->started_at)) {
                last = &alloc;
            }
        }
        return last;
    }

    const Input& in_;
    std::shared_ptr<const model::Job> job_;
    std::vector<ExistingAlloc> allocs_;
    JobHistory history_;
    std::map<std::string_view, std::vector<const ExistingAlloc*>> by_group_;
    std::map<std::string_view, GroupVersions> versions_;
    RegexCache regexes_;
    Assembly assembly_;
    std::optional<Placer> placer_;
    Changes changes_;
    /// The deployment of this version, unless it is over well.
    const model::Deployment* deployment_{nullptr};
    /// The job's version is deployed in turn with other regions, and has to wait for its own.
    bool in_turn_{false};
    bool waits_for_turn_{false};
    /// The job is a run that comes to an end, and nobody asked for it just now; whether it still
    /// goes on anywhere, and is the newest of its schedule.
    bool is_run_{false};
    bool run_goes_on_{false};
    bool is_newest_{false};
    /// This pass changes something, or would.
    bool goes_on_{false};
    /// The placements that found no room, and the names of their nodes.
    std::size_t failures_{0};
    std::set<std::string> full_nodes_;
    /// By group: nodes that have their allocation.
    std::map<std::string, std::set<Uuid>, std::less<>> held_;
    std::map<std::string, std::vector<const ExistingAlloc*>, std::less<>> updates_;
    std::map<std::string, std::vector<const ExistingAlloc*>, std::less<>> in_place_;
};

}  // namespace

model::Plan schedule_by_node(const Input& in, std::shared_ptr<const model::Job> job, Rng& rng) {
    return SystemPass(in, std::move(job), rng).run();
}

}  // namespace nl::sched
