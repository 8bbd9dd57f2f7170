#include "server/updates/restarts.h"

#include "model/allocation/end_reason.h"
#include "model/stored_phrases.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "sched/reconcile/serving.h"
#include "server/nodes/node_evals.h"
#include "server/updates/replacements.h"
#include "state/commands/alloc.h"
#include "state/commands/eval.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace nl::server {
namespace {

/// Older servers treat a restart as an ordinary evaluation, but not before this delay has passed.
constexpr Duration kRestartMax = hours(7 * 24);

/// How much longer than a successor's deadline a service's restart may make no progress, because
/// its replacement may first have to wait for a node.
constexpr Duration kRestartStallGrace = minutes(5);

/// The evaluation that follows a failure or a stop exists within this time.
constexpr Duration kRestartStuckAfter = seconds(3);

/// One group of a job that is being restarted.
struct GroupState {
    /// Allocations still to replace, in their order. Stopping the first two kinds costs no
    /// capacity, although an unavailable one may turn out to serve.
    std::vector<state::AllocView> down;
    std::vector<state::AllocView> unavailable;
    std::vector<state::AllocView> available;
    std::vector<state::AllocView> unreachable;
    /// Allocations that are stopping, or stopped without a healthy replacement yet.
    std::vector<state::AllocView> in_progress;
    /// Replacements that do not serve now, and for which the end of the restart does not wait.
    std::vector<state::AllocView> relapsed;
    sched::GroupCapacity capacity;
    /// A system job has no count, so `capacity` knows only the allocations that it was given.
    bool is_per_node = false;
    std::int64_t serving = 0;
    std::int64_t doubtful = 0;
    bool has_dead_node = false;
    /// A system job's replacement that has failed for good, although its predecessor worked.
    std::optional<state::AllocView> broken;
    /// One that fails its checks as its predecessor did. It holds up no others.
    std::optional<state::AllocView> uncured;
    std::int64_t parallel = 1;
    Duration deadline;

    std::size_t left() const {
        return down.size() + unavailable.size() + available.size() + unreachable.size();
    }
    std::int64_t missing() const { return capacity.missing() + (is_per_node ? doubtful : 0); }
    /// Returns the allocations to replace now.
    std::vector<state::AllocView> next() const {
        std::vector<state::AllocView> out;
        const auto take = [&](const std::vector<state::AllocView>& from, std::int64_t room) {
            const auto most = std::clamp<std::int64_t>(room, 0, std::ssize(from));
            out.insert(out.end(), from.begin(), from.begin() + most);
        };
        take(down, parallel - std::ssize(in_progress));
        // Unhealthy allocations already count as missing.
        const std::int64_t others =
            std::max<std::int64_t>(missing() - std::ssize(down) - std::ssize(unavailable), 0);
        take(unavailable, parallel - others - std::ssize(out));
        take(available, std::min(parallel - missing(), has_dead_node ? serving - 1 : serving));
        // They count as missing, so the others may have to wait for their replacements.
        if (out.empty() && in_progress.empty() && !is_per_node) {
            take(unreachable, parallel);
        }
        return out;
    }
};

bool is_out_of_reach(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::Node* node = snapshot.node(alloc.node_id());
    return alloc.client_status() == model::AllocClientStatus::Unknown ||
           (node != nullptr && node->status == model::NodeStatus::Disconnected);
}

/// Returns true for a system job's allocation that has failed for good on a node that wants one.
bool is_dead_on_its_node(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const auto job = snapshot.job(alloc.namespace_(), alloc.job_id());
    const model::Node* node = snapshot.node(alloc.node_id());
    return alloc.client_status() == model::AllocClientStatus::Failed && !alloc.server_terminal() &&
           alloc.details().next_allocation.is_nil() && job != nullptr && job->type == "system" &&
           job->version == alloc.job().version && node != nullptr &&
           node->status == model::NodeStatus::Ready &&
           node->scheduling_eligibility == model::NodeEligibility::Eligible;
}

/// Returns true if every allocation that a restart has replaced on this one's node was already
/// failing a check, back to the last that ended for another reason. So no restart has broken it.
bool was_failing_before_restarts(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    std::map<Index, state::AllocView, std::greater<>> earlier;
    for (const state::AllocView other :
         snapshot.allocs_of_job(alloc.namespace_(), alloc.job_id())) {
        if (other.node_id() == alloc.node_id() && other.task_group() == alloc.task_group() &&
            other.create_index() < alloc.create_index()) {
            earlier.emplace(other.create_index(), other);
        }
    }
    bool was_failing = false;
    for (const auto& [index, other] : earlier) {
        if (!other.details().desired_transition.migrate.value_or(false)) {
            break;
        }
        if (!sched::has_failing_check(other)) {
            return false;
        }
        was_failing = true;
    }
    return was_failing;
}

Duration time_to_stop(const model::TaskGroup& group) {
    Duration out = group.shutdown_delay.value_or(Duration{});
    for (const model::Task& task : group.tasks) {
        out = out + task.shutdown_delay + task.kill_timeout;
    }
    return out;
}

std::map<std::string, GroupState> groups_of(
    const state::Snapshot& snapshot, const model::Evaluation& restart, WallTime wall
) {
    std::map<std::string, GroupState> out;
    for (const state::AllocView alloc :
         snapshot.allocs_of_job(restart.namespace_, restart.job_id)) {
        // A restart may be limited to some groups.
        const auto& planned = restart.plan_annotations;
        // A stopped allocation is in progress until its successor has been judged.
        const model::AllocReplacement* record = alloc.details().replacement.get();
        const bool is_awaited =
            state::is_open_replacement(record) && record->owner_id == restart.id;
        const bool is_dead = is_dead_on_its_node(snapshot, alloc);
        const bool is_unreachable = !alloc.client_terminal() && is_out_of_reach(snapshot, alloc);
        const bool is_given_up = is_unreachable && (alloc.server_terminal() ||
                                                    !alloc.details().next_allocation.is_nil());
        if (((alloc.client_terminal() || is_given_up) && !is_awaited && !is_dead) ||
            (planned && !planned->desired_tg_updates.contains(alloc.task_group()))) {
            continue;
        }
        const auto [at, is_first] = out.try_emplace(std::string(alloc.task_group()));
        GroupState& state = at->second;
        if (is_first) {
            state.capacity = sched::GroupCapacity(snapshot, alloc);
            state.parallel = sched::migrate_parallel(alloc.group());
            state.deadline = time_to_stop(alloc.group()) + state::successor_deadline(alloc.group());
        }
        state.is_per_node = alloc.job().type == "system";
        if (is_dead && alloc.create_index() > restart.create_index &&
            !was_failing_before_restarts(snapshot, alloc)) {
            state.broken = alloc;
        }
        if (is_dead || (is_unreachable && state.is_per_node)) {
            // No other node can make up for it, so it only matters to the last one that serves.
            state.has_dead_node = true;
            if (!is_dead && alloc.create_index() < restart.create_index) {
                state.unreachable.push_back(alloc);
            }
            continue;
        }
        const sched::Serving serving = alloc.terminal() ? sched::Serving::Presumably
                                                        : sched::serving_of(snapshot, alloc, wall);
        const bool is_still_down =
            serving == sched::Serving::Down && alloc.create_index() > restart.create_index;
        if (state.is_per_node && is_still_down && was_failing_before_restarts(snapshot, alloc)) {
            state.has_dead_node = true;
            state.relapsed.push_back(alloc);
            state.uncured = alloc;
            continue;
        }
        const bool is_doubtful = serving != sched::Serving::Presumably;
        const bool is_well = !is_doubtful && state.capacity.add(snapshot, alloc, wall);
        // A canary adds no capacity until it is promoted, but its replacement ends like any other.
        const bool is_well_canary = alloc.canary() && !is_doubtful &&
                                    sched::is_available_alloc(snapshot, alloc, alloc.group(), wall);
        state.serving += is_well ? 1 : 0;
        state.doubtful += is_doubtful ? 1 : 0;
        // A cancelled request must be withdrawn before the allocation can take another.
        const bool is_requested = alloc.details().desired_transition.migrate.value_or(false);
        if (alloc.terminal() || is_requested || sched::is_leaving(snapshot, alloc)) {
            state.in_progress.push_back(alloc);
        } else if (alloc.create_index() < restart.create_index) {
            (is_unreachable                    ? state.unreachable
             : serving == sched::Serving::Down ? state.down
             : is_well                         ? state.available
                                               : state.unavailable)
                .push_back(alloc);
        } else if (!is_well && !is_well_canary) {
            const bool was_healthy = is_doubtful && alloc.healthy().value_or(false);
            (was_healthy ? state.relapsed : state.in_progress).push_back(alloc);
        }
    }
    for (auto& [name, state] : out) {
        // A running allocation may serve requests even if it is not yet marked healthy.
        std::ranges::stable_partition(state.unavailable, [](const state::AllocView& alloc) {
            return alloc.client_status() != model::AllocClientStatus::Running;
        });
    }
    return out;
}

/// Names a start or a replacement that could let the group's restart proceed, or returns "".
std::string pending_for(
    const state::Snapshot& snapshot,
    const model::Evaluation& restart,
    const GroupState& group,
    WallTime wall
) {
    for (const auto* allocs : {&group.in_progress, &group.relapsed}) {
        if (!allocs->empty()) {
            return fmt::format("the replacement of {} to be healthy", allocs->front().name());
        }
    }
    if (const model::Deployment* deployment =
            snapshot.latest_deployment(restart.namespace_, restart.job_id);
        deployment != nullptr && model::is_active(deployment->status)) {
        return "the job's deployment to provide its missing instances";
    }
    for (const model::Evaluation& eval :
         snapshot.evals_of_job(restart.namespace_, restart.job_id)) {
        if (eval.status == model::EvalStatus::Pending && !is_restart(eval) &&
            eval.wait_until < wall + group.deadline) {
            return "the scheduler to replace a missing instance";
        }
    }
    return "";
}

std::string why_stuck(const std::string& name, const GroupState& group) {
    const bool has_only_unreachable = group.left() == group.unreachable.size();
    return fmt::format(
        "{} with the {} left in group \"{}\", because {}",
        model::kStuckRestartPrefix,
        group.left(),
        name,
        has_only_unreachable  ? "their nodes are unreachable"
        : group.missing() > 0 ? fmt::format(
                                    "its unavailable instances ({}) reach migrate.max_parallel "
                                    "({}), and nothing is about to replace them",
                                    group.missing(),
                                    group.parallel
                                )
                              : "no other instance serves"
    );
}

std::string stopped_first(const state::AllocView& alloc, const std::string& why) {
    return fmt::format("{} had to stop first, and its successor failed: {}", alloc.name(), why);
}

/// Returns why the restart has failed, or "".
std::string restart_failure(const state::Snapshot& snapshot, const model::Evaluation& restart) {
    for (const state::AllocView alloc :
         snapshot.allocs_of_job(restart.namespace_, restart.job_id)) {
        // Below feature level 10, a replacement that stops first has no record.
        const auto next = snapshot.alloc(alloc.details().next_allocation);
        const bool was_restarted = alloc.create_index() < restart.create_index &&
                                   alloc.details().desired_transition.migrate.value_or(false) &&
                                   next && next->create_index() > restart.create_index;
        if (was_restarted && !alloc.details().replacement &&
            next->client_status() == model::AllocClientStatus::Failed) {
            return stopped_first(alloc, model::end_reason(next->task_states()));
        }
        const model::AllocReplacement* failed = failed_replacement(alloc);
        if (failed == nullptr || failed->failed_index < restart.create_index) {
            continue;
        }
        if (!alloc.terminal()) {
            return fmt::format(
                "{} keeps running, because its successor failed: {}", alloc.name(), failed->failure
            );
        }
        if (failed->owner_id == restart.id && failed->order == model::ReplacementOrder::StopFirst) {
            return stopped_first(alloc, failed->failure);
        }
    }
    return "";
}

}  // namespace

model::Evaluation restart_evaluation(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& id, WallTime wall
) {
    model::Evaluation eval;
    eval.id = id;
    eval.namespace_ = job.namespace_;
    eval.job_id = job.id;
    eval.type = job.type;
    eval.priority = job.priority;
    eval.triggered_by = state::kJobRestart;
    eval.status = model::EvalStatus::Pending;
    eval.status_description = "The job's allocations are being replaced";
    eval.job_modify_index = job.modify_index;
    eval.create_time = wall.unix_ns;
    eval.modify_time = wall.unix_ns;
    eval.wait_until = wall + kRestartMax;
    auto& updates = eval.plan_annotations.ensure().desired_tg_updates;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (!alloc.terminal()) {
            ++updates[alloc.task_group()].migrate;
        }
    }
    return eval;
}

std::string describe_restart_wait(
    const state::Snapshot& snapshot, const model::Evaluation& restart, WallTime wall
) {
    for (const auto& [name, group] : groups_of(snapshot, restart, wall)) {
        const bool is_paused =
            (group.left() > 0 || !group.in_progress.empty()) && group.next().empty();
        if (const std::string what = is_paused ? pending_for(snapshot, restart, group, wall) : "";
            !what.empty()) {
            return "Waiting for " + what;
        }
    }
    return "";
}

void Restarts::changed(const model::Evaluation& eval, Instant now) {
    if (eval.status != model::EvalStatus::Pending) {
        evals_.erase(eval.id);
        return;
    }
    evals_.try_emplace(eval.id, Progress{.since = now});
    due_ = now;
}

void Restarts::nudge(Instant now) {
    if (!evals_.empty()) {
        due_ = std::min(due_, now);
    }
}

std::vector<state::Command> Restarts::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (evals_.empty() || now < due_) {
        return commands;
    }
    due_ = now + interval_;
    const auto end = [&](const model::Evaluation& restart, auto status, std::string why) {
        model::Evaluation ended = restart;
        ended.status = status;
        ended.status_description = std::move(why);
        ended.modify_time = wall.unix_ns;
        state::commands::EvalUpsert upsert{{std::move(ended)}};
        if (status == model::EvalStatus::Complete) {
            // A complete evaluation cancels the job's blocked one, so a scheduler must renew that.
            const auto job = snapshot.job(restart.namespace_, restart.job_id);
            upsert.evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
        }
        commands.push_back(state::make_command(upsert, wall, rng.next()));
    };
    std::erase_if(evals_, [&](const auto& one) { return snapshot.eval(one.first) == nullptr; });
    // Sort by age, so that the first of two concurrent restarts wins.
    std::set<std::pair<Index, Uuid>> restarts;
    for (const auto& [id, progress] : evals_) {
        restarts.emplace(snapshot.eval(id)->create_index, id);
    }
    std::set<Disruptions::JobKey> jobs;
    for (const auto& [age, id] : restarts) {
        const model::Evaluation& restart = *snapshot.eval(id);
        if (!jobs.emplace(restart.namespace_, restart.job_id).second) {
            end(restart, model::EvalStatus::Canceled, "The job is already being restarted");
            continue;
        }
        const auto job = snapshot.job(restart.namespace_, restart.job_id);
        if (job == nullptr || job->stop || job->create_index > restart.create_index) {
            end(restart, model::EvalStatus::Canceled, "The job was stopped");
            continue;
        }
        if (std::string failure = restart_failure(snapshot, restart); !failure.empty()) {
            end(restart, model::EvalStatus::Failed, std::move(failure));
            continue;
        }
        const Disruptions::JobKey key{restart.namespace_, restart.job_id};
        if (!disruptions.is_settled(key)) {
            continue;
        }
        state::commands::AllocDesiredTransition moves;
        std::size_t left = 0;
        std::int64_t unwell = 0;
        Duration deadline;
        std::string stuck;
        std::string broken;
        std::string uncured;
        bool may_proceed = false;
        for (const auto& [name, group] : groups_of(snapshot, restart, wall)) {
            if (group.broken) {
                broken =
                    stopped_first(*group.broken, model::end_reason(group.broken->task_states()));
            }
            if (group.uncured) {
                uncured = fmt::format(
                    "{}, because {} on node {} fails its checks as it did before",
                    model::kStuckRestartPrefix,
                    group.uncured->name(),
                    group.uncured->node_name()
                );
            }
            left += group.left();
            unwell += std::ssize(group.in_progress);
            if (group.left() > 0 && pending_for(snapshot, restart, group, wall).empty()) {
                stuck = why_stuck(name, group);
            } else {
                may_proceed = may_proceed || group.left() > 0 || !group.in_progress.empty();
            }
            const Duration grace = group.is_per_node ? kRestartStuckAfter : kRestartStallGrace;
            deadline = std::max(deadline, group.deadline + grace);
            for (const state::AllocView& alloc : group.next()) {
                moves.items.push_back(
                    planned_replacement(alloc, model::ReplacementOwner::Restart, id)
                );
            }
        }
        Progress& progress = evals_.at(id);
        if (progress.left != left) {
            progress = {left, now};
        }
        if (stuck.empty() || may_proceed || !moves.items.empty()) {
            progress.stuck_since.reset();
        } else if (!progress.stuck_since) {
            progress.stuck_since = now;
        }
        if (!broken.empty()) {
            end(restart, model::EvalStatus::Failed, std::move(broken));
        } else if (!moves.items.empty()) {
            disruptions.begin(key);
            moves.evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
            commands.push_back(state::make_command(moves, wall, rng.next()));
        } else if (left == 0 && unwell == 0 && !uncured.empty()) {
            end(restart, model::EvalStatus::Failed, std::move(uncured));
        } else if (left == 0 && unwell == 0) {
            end(restart, model::EvalStatus::Complete, "All allocations were replaced");
        } else if (progress.stuck_since && now - *progress.stuck_since >= kRestartStuckAfter) {
            end(restart, model::EvalStatus::Failed, std::move(stuck));
        } else if (now - progress.since >= deadline) {
            end(restart,
                model::EvalStatus::Failed,
                fmt::format(
                    "it has waited {} for unavailable instances, with {} left to replace",
                    to_string(deadline),
                    left
                ));
        }
    }
    return commands;
}

}  // namespace nl::server
