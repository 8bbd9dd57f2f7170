#include "server/updates/rollouts.h"

#include "model/allocation/rollout.h"
#include "model/job/change_modes.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "server/nodes/node_evals.h"
#include "server/updates/replacements.h"
#include "state/commands/rollout.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace nl::server {
namespace {

/// Allocation changes within this window are handled together.
constexpr Duration kSoon = milliseconds(50);
/// Extra delay per allocation checked, so that large jobs use little of the leader's time.
constexpr Duration kPausePerAlloc = microseconds(10);

/// A group that has allocations with pending changes.
struct GroupState {
    const model::TaskGroup* group = nullptr;
    sched::GroupCapacity capacity;
    /// Waiting allocations. Those not known to be healthy go first.
    std::vector<state::AllocView> unavailable;
    std::vector<state::AllocView> available;
    std::int64_t live = 0;
    /// Allocations that have a permit, or whose health after the change is not known yet.
    std::int64_t tried = 0;
    /// True if an allocation is unhealthy with the content that it applied or started with.
    bool failed = false;
    /// The latest failure of an allocation that has no successor.
    WallTime failed_at;
    WallTime last_turn;
};

bool waits_for_turn(const model::AllocRollout* rollout) {
    return rollout != nullptr && !rollout->waiting.is_zero() && !model::has_turn(*rollout);
}

/// Returns true if the allocation replaces a failed one.
bool follows_failure(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const auto before = snapshot.alloc(alloc.details().previous_allocation);
    return before && before->client_status() == model::AllocClientStatus::Failed;
}

/// Returns true if the allocation is not known to be unhealthy, so clients may rely on it.
bool may_serve(const state::AllocView& alloc) {
    const model::AllocClientStatus status = alloc.client_status();
    const auto& rollout = alloc.details().rollout;
    return (status == model::AllocClientStatus::Running ||
            status == model::AllocClientStatus::Unknown) &&
           !(rollout && model::has_failed(*rollout));
}

void note(
    GroupState& state, const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
) {
    const model::AllocRollout* rollout = alloc.details().rollout.get();
    if (rollout != nullptr) {
        state.last_turn = std::max(state.last_turn, rollout->turned_at);
    }
    if (alloc.terminal()) {
        if (alloc.client_status() == model::AllocClientStatus::Failed && !alloc.server_terminal() &&
            alloc.details().next_allocation.is_nil()) {
            state.failed_at = std::max(state.failed_at, WallTime{alloc.modify_time()});
        }
        return;
    }
    ++state.live;
    const bool is_counted_on = state.capacity.add(snapshot, alloc, wall);
    // A cancelled request must be withdrawn before the allocation can take another.
    const bool is_requested = alloc.details().desired_transition.migrate.value_or(false);
    if (is_requested || sched::is_leaving(snapshot, alloc)) {
        // Its replacement will start with the new files.
        return;
    }
    if (const model::AllocReplacement* failed = failed_replacement(alloc);
        failed != nullptr && waits_for_turn(rollout) && failed->content == rollout->waiting) {
        // A successor has failed with this content.
        state.failed = true;
        return;
    }
    if (is_counted_on) {
        if (waits_for_turn(rollout)) {
            state.available.push_back(alloc);
        }
        return;
    }
    state.tried += rollout != nullptr && model::is_tried(*rollout) ? 1 : 0;
    state.failed |=
        (rollout != nullptr && model::has_failed(*rollout)) || follows_failure(snapshot, alloc);
    if (waits_for_turn(rollout)) {
        state.unavailable.push_back(alloc);
    }
}

std::map<std::string, GroupState> groups_of(
    const state::Snapshot& snapshot, const model::Job& job, WallTime wall
) {
    std::map<std::string, GroupState> out;
    for (const model::TaskGroup& group : job.task_groups) {
        GroupState& state = out[group.name];
        state.group = &group;
        state.capacity = sched::GroupCapacity(job, group);
    }
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        const auto at = out.find(alloc.task_group());
        if (at != out.end() && alloc.job().create_index == job.create_index) {
            note(at->second, snapshot, alloc, wall);
        }
    }
    for (auto& [name, state] : out) {
        for (auto* some : {&state.unavailable, &state.available}) {
            std::ranges::sort(*some, {}, [](const state::AllocView& alloc) {
                // Least recently updated first, so that frequent changes starve no allocation.
                return std::tuple(alloc.details().rollout->taken, alloc.name_index(), alloc.id());
            });
        }
    }
    return out;
}

/// Returns true during a job update, whose new allocations get the new files anyway.
bool is_being_updated(const state::Snapshot& snapshot, const model::Job& job) {
    const model::Deployment* d = snapshot.latest_deployment(job.namespace_, job.id);
    if (d == nullptr || d->job_version < job.version) {
        // The scheduler may be processing a new version right now.
        for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
            if (!alloc.terminal() && alloc.job().version < job.version) {
                return true;
            }
        }
        return false;
    }
    return d->status == model::DeploymentStatus::Running &&
           std::ranges::none_of(d->task_groups, [](const auto& group) {
               return group.second.desired_canaries > 0 && !group.second.promoted;
           });
}

/// Returns the allocations that may apply their changes now. Sets `later` to when more may.
std::vector<state::AllocView> next_of(
    const GroupState& state, const model::Job& job, bool is_updated, WallTime wall, WallTime& later
) {
    std::vector<state::AllocView> out;
    const std::int64_t parallel = sched::update_parallel(*state.group);
    const auto take = [&](const std::vector<state::AllocView>& from, std::int64_t room) {
        for (const state::AllocView& alloc : from) {
            if (room-- <= 0) {
                return;
            }
            out.push_back(alloc);
        }
    };
    const std::int64_t missing = state.capacity.missing();
    // Updating unhealthy allocations costs no capacity and may fix them. One that is still
    // unhealthy after an earlier change already occupies a slot.
    const Duration soon =
        state.group->update ? state.group->update->min_healthy_time * 2 : Duration{};
    std::vector<state::AllocView> unavailable;
    for (const state::AllocView& alloc : state.unavailable) {
        const model::AllocRollout& rollout = *alloc.details().rollout;
        if (missing > parallel && may_serve(alloc)) {
            continue;  // It may be one of the few that still serve.
        }
        if (!model::is_tried(rollout)) {
            unavailable.push_back(alloc);
        } else if (rollout.turned_at + soon <= wall) {
            out.push_back(alloc);
        }
    }
    take(unavailable, parallel - state.tried);
    if (state.failed || is_updated || state.available.empty()) {
        return out;
    }
    if (job.type == "system" && state.group->update) {
        // For system jobs, `stagger` also sets the time between batches.
        const WallTime next = state.last_turn + state.group->update->stagger;
        if (state.last_turn <= wall && wall < next) {
            later = later.is_zero() ? next : std::min(later, next);
            return out;
        }
    }
    std::vector<state::AllocView> available;
    std::ranges::copy_if(
        state.available,
        std::back_inserter(available),
        [&](const state::AllocView& alloc) {
            return alloc.details().rollout->waiting > state.failed_at;
        }
    );
    take(available, state.capacity.room(parallel));
    return out;
}

}  // namespace

bool uses_rollouts(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, model::uses_rollout_mode);
    });
}

void Rollouts::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const state::JobRow& row : snapshot.jobs()) {
        if (!row.job->stop && uses_rollouts(*row.job)) {
            waits(row.job->namespace_, row.job->id, now);
        }
    }
}

void Rollouts::waits(const std::string& ns, const std::string& job, Instant now) {
    jobs_.emplace(ns, job);
    nudge(now);
}

void Rollouts::nudge(Instant now) {
    if (!jobs_.empty()) {
        due_ = std::min(due_, now + pause_);
    }
}

std::vector<state::Command> Rollouts::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    if (jobs_.empty() || now < due_) {
        return {};
    }
    due_ = Instant::max();
    std::int64_t looked_at = 0;
    state::commands::RolloutTurns command;
    state::commands::AllocDesiredTransition replacements;
    for (auto at = jobs_.begin(); at != jobs_.end();) {
        const Disruptions::JobKey& key = *at;
        const auto job = snapshot.job(key.first, key.second);
        if (job == nullptr || job->stop) {
            at = jobs_.erase(at);
            continue;
        }
        if (!disruptions.is_settled(key)) {
            ++at;
            continue;
        }
        const std::size_t given = command.turns.size();
        const std::size_t replaced = replacements.items.size();
        if (given + replaced >= kRolloutPermitsPerCommand) {
            due_ = now + kSoon;
            break;
        }
        const bool is_updated = is_being_updated(snapshot, *job);
        bool any_waits = false;
        WallTime later;
        for (const auto& [name, group] : groups_of(snapshot, *job, wall)) {
            any_waits |= !group.unavailable.empty() || !group.available.empty();
            looked_at += group.live;
            for (const state::AllocView& alloc : next_of(group, *job, is_updated, wall, later)) {
                if (may_serve(alloc) && is_replaced_beside(alloc)) {
                    // The successor starts with the new content.
                    replacements.items.push_back(
                        planned_replacement(alloc, model::ReplacementOwner::Template)
                    );
                } else {
                    command.turns.push_back({alloc.id(), alloc.details().rollout->waiting});
                }
            }
        }
        if (!later.is_zero()) {
            due_ = std::min(due_, now + (later - wall));
        }
        if (replacements.items.size() > replaced) {
            replacements.evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
        }
        if (command.turns.size() > given || replacements.items.size() > replaced) {
            disruptions.begin(key);
        }
        at = any_waits ? std::next(at) : jobs_.erase(at);
    }
    pause_ = kSoon + kPausePerAlloc * looked_at;
    due_ = std::max(std::min(due_, now + interval_), now + pause_);
    std::vector<state::Command> out;
    if (!command.turns.empty()) {
        out.push_back(state::make_command(command, wall, rng.next()));
    }
    if (!replacements.items.empty()) {
        out.push_back(state::make_command(replacements, wall, rng.next()));
    }
    return out;
}

}  // namespace nl::server
