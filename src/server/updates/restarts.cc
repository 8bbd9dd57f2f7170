#include "server/updates/restarts.h"

#include "model/allocation/end_reason.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "server/nodes/node_evals.h"
#include "server/updates/replacements.h"
#include "state/commands/alloc.h"
#include "state/commands/eval.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace nl::server {
namespace {

/// Older servers treat a restart as an ordinary evaluation, but not before this delay has passed.
constexpr Duration kRestartMax = hours(7 * 24);

/// How much longer than a successor's deadline a restart may make no progress.
constexpr Duration kRestartStallGrace = minutes(5);

/// One group of a job that is being restarted.
struct GroupState {
    /// Allocations still to replace. Unavailable ones go first, because stopping them costs no
    /// capacity.
    std::vector<state::AllocView> unavailable;
    std::vector<state::AllocView> available;
    /// Allocations that are stopping, or stopped without a healthy replacement yet.
    std::int64_t in_progress = 0;
    sched::GroupCapacity capacity;
    std::int64_t parallel = 1;
    Duration deadline;

    std::size_t left() const { return unavailable.size() + available.size(); }
    /// Returns the allocations to replace now.
    std::vector<state::AllocView> next() const {
        // Unhealthy allocations already count as missing.
        const std::int64_t others =
            std::max<std::int64_t>(capacity.missing() - std::ssize(unavailable), 0);
        std::vector<state::AllocView> out;
        const auto take = [&](const std::vector<state::AllocView>& from, std::int64_t room) {
            const auto most = std::clamp<std::int64_t>(room, 0, std::ssize(from));
            out.insert(out.end(), from.begin(), from.begin() + most);
        };
        take(unavailable, parallel - others);
        take(available, capacity.room(parallel));
        return out;
    }
};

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
        if ((alloc.client_terminal() && !is_awaited) ||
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
        const bool is_well = state.capacity.add(snapshot, alloc, wall);
        // A cancelled request must be withdrawn before the allocation can take another.
        const bool is_requested = alloc.details().desired_transition.migrate.value_or(false);
        if (alloc.terminal() || is_requested || sched::is_leaving(snapshot, alloc)) {
            ++state.in_progress;
        } else if (alloc.create_index() < restart.create_index) {
            (is_well ? state.available : state.unavailable).push_back(alloc);
        } else if (!is_well) {
            ++state.in_progress;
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

/// Returns why the restart has failed, or "".
std::string restart_failure(const state::Snapshot& snapshot, const model::Evaluation& restart) {
    const auto stopped_first = [](const state::AllocView& alloc, const std::string& why) {
        return fmt::format("{} had to stop first, and its successor failed: {}", alloc.name(), why);
    };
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
        for (const auto& [name, group] : groups_of(snapshot, restart, wall)) {
            left += group.left();
            unwell += group.in_progress;
            deadline = std::max(deadline, group.deadline + kRestartStallGrace);
            for (const state::AllocView& alloc : group.next()) {
                moves.items.push_back(
                    planned_replacement(snapshot, alloc, model::ReplacementOwner::Restart, id)
                );
            }
        }
        Progress& progress = evals_.at(id);
        if (progress.left != left) {
            progress = {left, now};
        }
        if (!moves.items.empty()) {
            disruptions.begin(key);
            moves.evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
            commands.push_back(state::make_command(moves, wall, rng.next()));
        } else if (left == 0 && unwell == 0) {
            end(restart, model::EvalStatus::Complete, "All allocations were replaced");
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
