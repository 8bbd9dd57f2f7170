#include "server/updates/deployments.h"

#include "model/allocation/task_event_words.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/reschedule.h"
#include "sched/reconcile/serving.h"
#include "server/nodes/node_evals.h"
#include "server/updates/rollback.h"
#include "state/commands/alloc.h"
#include "state/commands/deployment.h"
#include "state/commands/eval.h"
#include "state/commands/replacement.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace nl::server {
namespace {

using model::DeploymentStatus;

constexpr Duration kRepeatAfter = seconds(5);
/// Nodes judge health; only after this long beyond the time for it do the servers, and not before
/// they have led for as long.
constexpr Duration kNodeMaySay = seconds(10);
/// Between two looks at a deployment's allocations, for each that waits for a verdict.
constexpr Duration kFailingPause = microseconds(200);
constexpr Duration kWaitingPause = milliseconds(5);
/// Between two counts of the available allocations of an update that has no step in progress.
constexpr Duration kAvailabilityCountedAfter = seconds(1);
/// Evaluations in one command.
constexpr std::size_t kWokenTogetherMax = 256;

using Deadline = Deployments::Deadline;

struct Clocks {
    Instant now;
    WallTime wall;
};

/// When `at` comes, which was at most `most` away when it was set. What was fixed before stays,
/// whatever became of the calendar.
Instant fix(Deadline& deadline, WallTime at, Duration most, const Clocks& clocks) {
    if (deadline.at != at) {
        const Duration away =
            std::clamp(at - clocks.wall, kNodeMaySay, std::max(most, kNodeMaySay));
        deadline.at = at;
        deadline.due = clocks.now + away;
    }
    return deadline.due;
}

/// The same for one of many; only what is asked for again is kept in `after`.
Instant fix(
    std::map<Uuid, Deadline>& before,
    std::map<Uuid, Deadline>& after,
    const Uuid& id,
    WallTime at,
    Duration most,
    const Clocks& clocks
) {
    const auto known = before.find(id);
    Deadline& deadline =
        after.emplace(id, known == before.end() ? Deadline{} : known->second).first->second;
    return fix(deadline, at, most, clocks);
}

struct Look {
    std::vector<Uuid> healthy;
    std::vector<Uuid> unhealthy;
    /// Unhealthy ones that may be tried again.
    std::vector<Uuid> may_retry;
    /// One of the allocations ends the deployment, and whether its group wants to go back.
    bool fails{false};
    bool fails_with_revert{false};
    /// The next time at which the answer may be another.
    Instant next = Instant::max();
    std::map<Uuid, Deadline> ripe;
    std::map<Uuid, Deadline> judged;
};

/// The group's policy lets an allocation that failed now be tried again, at once or later.
bool may_try_again(const state::AllocView& alloc, WallTime wall) {
    const auto& policy = alloc.group().reschedule_policy;
    return policy &&
           sched::next_reschedule_time(*policy, alloc.details().reschedule_tracker.get(), wall)
               .has_value();
}

/// What an unhealthy allocation means: the deployment's end if there is no deadline until which
/// another may do better, or nothing left to try.
void judge_unhealthy(
    const state::AllocView& alloc, const model::DeploymentState& state, WallTime wall, Look& look
) {
    if (alloc.server_terminal() || !alloc.details().next_allocation.is_nil()) {
        return;
    }
    if (state.progress_deadline.ns == 0 || !may_try_again(alloc, wall)) {
        look.fails = true;
        look.fails_with_revert |= state.auto_revert;
    } else if (!alloc.details().desired_transition.reschedule.value_or(false)) {
        look.may_retry.push_back(alloc.id());
    }
}

/// Takes in what nodes have judged, and judges what no node did: an allocation that ended, and,
/// after a while, by task states and deadline, one whose node has forgotten about it.
Look look_at(
    const state::Snapshot& snapshot,
    const model::Deployment& d,
    std::map<Uuid, Deadline>& ripe_before,
    std::map<Uuid, Deadline>& judged_before,
    const Clocks& clocks
) {
    Look look;
    const WallTime wall = clocks.wall;
    for (const state::AllocView alloc : snapshot.allocs_of_deployment(d.id)) {
        const auto state = d.task_groups.find(alloc.task_group());
        if (state == d.task_groups.end() || !alloc.group().update) {
            continue;
        }
        if (alloc.healthy().has_value()) {
            // One that was well and has failed since waits for another try like any other.
            if (!*alloc.healthy() || alloc.client_status() == model::AllocClientStatus::Failed) {
                judge_unhealthy(alloc, state->second, wall, look);
            }
            continue;
        }
        if (alloc.server_terminal()) {
            continue;
        }
        const model::UpdateStrategy& update = *alloc.group().update;
        if (alloc.client_terminal()) {
            if (alloc.client_status() != model::AllocClientStatus::Lost) {
                look.unhealthy.push_back(alloc.id());
                judge_unhealthy(alloc, state->second, wall, look);
            }
            continue;
        }
        if (update.health_check == "manual" ||
            alloc.client_status() == model::AllocClientStatus::Unknown) {
            continue;
        }
        if (const auto since = sched::healthy_by_tasks_since(alloc)) {
            const Duration span = update.min_healthy_time + kNodeMaySay;
            const Instant ripe =
                fix(ripe_before,
                    look.ripe,
                    alloc.id(),
                    std::max(*since, WallTime{d.create_time}) + span,
                    span,
                    clocks);
            if (ripe <= clocks.now) {
                look.healthy.push_back(alloc.id());
                continue;
            }
            look.next = std::min(look.next, ripe);
        }
        if (update.healthy_deadline.ns <= 0) {
            continue;
        }
        // One updated in place is older than its part in the deployment.
        const WallTime joined{std::max(alloc.create_time(), d.create_time)};
        const Duration span = update.healthy_deadline + kNodeMaySay;
        const Instant deadline =
            fix(judged_before, look.judged, alloc.id(), joined + span, span, clocks);
        if (deadline <= clocks.now) {
            look.unhealthy.push_back(alloc.id());
            judge_unhealthy(alloc, state->second, wall, look);
        } else {
            look.next = std::min(look.next, deadline);
        }
    }
    return look;
}

/// What went wrong first, as far as a task's events tell; "" if nobody said more than an exit code.
std::string why_it_fails(const state::Snapshot& snapshot, const model::Deployment& d) {
    for (const state::AllocView alloc : snapshot.allocs_of_deployment(d.id)) {
        if (alloc.healthy().value_or(false) &&
            alloc.client_status() != model::AllocClientStatus::Failed) {
            continue;
        }
        const std::string why = model::failure_reason(alloc.task_states());
        if (!why.empty()) {
            return fmt::format(": {}, {}", alloc.name(), why);
        }
    }
    return "";
}

/// When the group must have made progress. Each allocation that becomes healthy gives it the whole
/// time again.
Instant progress_by(Deadline& known, const model::DeploymentState& state, const Clocks& clocks) {
    if (known.at != WallTime{} && state.healthy_allocs > known.healthy) {
        known.at = state.require_progress_by;
        known.due = clocks.now + state.progress_deadline;
    }
    known.healthy = state.healthy_allocs;
    return fix(known, state.require_progress_by, state.progress_deadline, clocks);
}

/// Whether the state would accept a promotion: a canary that was lost is none.
bool has_its_canaries(const state::Snapshot& snapshot, const model::DeploymentState& s) {
    return std::ranges::count_if(s.placed_canaries, [&](const Uuid& id) {
               const auto alloc = snapshot.alloc(id);
               return alloc && state::commands::is_promotable(snapshot.tables(), *alloc);
           }) >= s.desired_canaries;
}

/// Every canary is healthy, or everything is, where canaries are promoted or not asked for.
bool has_what_it_needs(const model::DeploymentState& s) {
    const bool canaries = s.desired_canaries > 0 && !s.promoted;
    return s.healthy_allocs >= (canaries ? s.desired_canaries : s.desired_total);
}

/// Returns true if the group has reached its count of healthy allocations, but some of them have
/// failed since and have no healthy replacement.
bool has_lost_healthy_allocs(
    const state::Snapshot& snapshot, const model::Deployment& d, const std::string& group
) {
    const model::DeploymentState& s = d.task_groups.at(group);
    if (s.unhealthy_allocs == 0 || (s.desired_canaries > 0 && !s.promoted)) {
        return false;
    }
    std::int64_t healthy = 0;
    for (const state::AllocView alloc : snapshot.allocs_of_deployment(d.id)) {
        healthy +=
            alloc.task_group() == group && !alloc.terminal() && alloc.healthy().value_or(false);
    }
    return healthy < s.desired_total;
}

/// Of a job's first version everything is placed at once, and there is nothing older to replace:
/// the scheduler is needed again when the whole is healthy, and not for each step on the way there.
bool scheduler_can_go_on(const model::Job& job, const model::Deployment& d) {
    return job.version > 0 ||
           std::ranges::all_of(
               d.task_groups, [](const auto& group) { return has_what_it_needs(group.second); }
           ) ||
           std::ranges::any_of(d.task_groups, [](const auto& group) {
               return group.second.placed_allocs < group.second.desired_total;
           });
}

/// Counts the available allocations of a service whose update has further steps and none in
/// progress. The next step may wait for one that the deployment's own counts do not show: it has
/// restarted, is outside the deployment, or reports its health for rollouts later.
std::optional<std::int64_t> available_between_steps(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::Deployment& d,
    WallTime wall
) {
    const bool has_steps = std::ranges::any_of(d.task_groups, [](const auto& group) {
        const model::DeploymentState& s = group.second;
        return (s.desired_canaries == 0 || s.promoted) && !has_what_it_needs(s);
    });
    if (job.type != "service" || job.version == 0 || !has_steps) {
        return std::nullopt;
    }
    std::map<std::string, std::int64_t> available;
    std::set<std::string> stepping;
    for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.terminal()) {
            continue;
        }
        if (alloc.deployment_id() == d.id && !alloc.healthy().has_value()) {
            stepping.insert(alloc.task_group());
        }
        available[alloc.task_group()] +=
            sched::is_available_alloc(snapshot, alloc, alloc.group(), wall) ? 1 : 0;
    }
    std::optional<std::int64_t> out;
    for (const auto& [name, state] : d.task_groups) {
        if (!stepping.contains(name) && !has_what_it_needs(state)) {
            out = out.value_or(0) + available[name];
        }
    }
    return out;
}

/// How far the groups of a deployment are, by their counts.
struct Progress {
    std::int64_t healthy{0};
    /// A group is past its progress deadline, and whether such a one wants to go back.
    bool overdue{false};
    bool overdue_with_revert{false};
    /// Of the groups whose canaries are not promoted yet.
    bool promotes_itself{false};
    bool waits_for_operator{false};
    /// The next progress deadline.
    Instant next = Instant::max();
};

Progress progress_of(
    const state::Snapshot& snapshot,
    const model::Deployment& d,
    std::map<std::string, Deadline>& deadlines,
    const Clocks& clocks
) {
    Progress out;
    for (const auto& [name, state] : d.task_groups) {
        out.healthy += state.healthy_allocs;
        const bool has_relapsed =
            has_what_it_needs(state) && has_lost_healthy_allocs(snapshot, d, name);
        if (has_relapsed) {
            // The group's own deadline may have passed long ago, while other groups were updated.
            deadlines.try_emplace(
                name,
                Deadline{
                    state.require_progress_by,
                    clocks.now + state.progress_deadline,
                    state.healthy_allocs
                }
            );
        } else if (has_what_it_needs(state)) {
            deadlines.erase(name);
        }
        if ((has_relapsed || !has_what_it_needs(state)) && state.progress_deadline.ns > 0 &&
            !state.require_progress_by.is_zero()) {
            const Instant by = progress_by(deadlines[name], state, clocks);
            if (by <= clocks.now) {
                out.overdue = true;
                out.overdue_with_revert |= state.auto_revert;
            } else {
                out.next = std::min(out.next, by);
            }
        }
        if (state.desired_canaries > 0 && !state.promoted) {
            out.promotes_itself |= state.auto_promote;
            out.waits_for_operator |= !state.auto_promote || !has_its_canaries(snapshot, state);
        }
    }
    return out;
}

model::Evaluation watcher_evaluation(
    const model::Job& job, const model::Deployment& d, WallTime wall, Rng& rng
) {
    model::Evaluation eval = job_evaluation(job, "deployment-watcher", wall, rng);
    eval.deployment_id = d.id;
    // It follows from the deployment, not from a change of the job.
    eval.job_modify_index = Index(0);
    eval.priority = d.eval_priority > 0 ? d.eval_priority : job.priority;
    return eval;
}

state::commands::DeploymentAllocHealth verdicts(
    const model::Deployment& d, const Look& look, model::Evaluation&& eval
) {
    state::commands::DeploymentAllocHealth command;
    command.deployment_id = d.id;
    command.healthy = look.healthy;
    command.unhealthy = look.unhealthy;
    command.eval = std::move(eval);
    return command;
}

/// Adds the end of the deployment to its last verdicts, and the version to go back to.
void make_it_fail(
    state::commands::DeploymentAllocHealth& command,
    const state::Snapshot& snapshot,
    const model::Deployment& d,
    const Look& look,
    const Progress& progress,
    std::uint32_t keep_versions
) {
    Rollback rollback = plan_rollback(
        snapshot,
        d,
        look.fails ? "Failed due to unhealthy allocations" : "Failed due to progress deadline",
        look.fails ? look.fails_with_revert : progress.overdue_with_revert
    );
    rollback.description += why_it_fails(snapshot, d);
    if (rollback.job != nullptr) {
        command.rollback = state::commands::JobRegister{
            .job = std::move(rollback.job),
            .enforce_index = true,
            .check_index = rollback.check_index,
            .keep_versions = keep_versions
        };
    }
    command.update = model::DeploymentStatusUpdate{
        .deployment_id = d.id,
        .status = DeploymentStatus::Failed,
        .status_description = std::move(rollback.description),
        .may_recover = true
    };
}

state::commands::AllocDesiredTransition retries(const Look& look, model::Evaluation&& eval) {
    state::commands::AllocDesiredTransition command;
    for (const Uuid& alloc : look.may_retry) {
        model::DesiredTransition transition;
        transition.reschedule = true;
        command.items.push_back({alloc, transition});
    }
    command.evals.push_back(std::move(eval));
    return command;
}

}  // namespace

void Deployments::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const model::Deployment& d : snapshot.deployments()) {
        if (model::is_active(d.status)) {
            changed(d.id, now);
        }
    }
}

void Deployments::changed(const Uuid& deployment, Instant now) {
    Watch& watch = watches_[deployment];
    set_due(deployment, watch, std::min(watch.due, next_round(now)));
}

void Deployments::alloc_changed(const Uuid& deployment, bool fails, Instant now) {
    Watch& watch = watches_[deployment];
    set_due(deployment, watch, std::min(watch.due, next_round(now)));
    // Whatever is expected of a new one is not due earlier. Thousands are looked at less often.
    const auto waiting = static_cast<std::int64_t>(watch.judged.size());
    const Duration pause =
        fails ? options_.batch + kFailingPause * waiting : kNodeMaySay + kWaitingPause * waiting;
    watch.allocs_due = std::min(watch.allocs_due, now + pause);
}

Instant Deployments::next_round(Instant now) const {
    const std::int64_t step = std::max<std::int64_t>(options_.batch.ns, 1);
    return Instant{(now.ns / step + 1) * step};
}

void Deployments::set_due(const Uuid& deployment, Watch& watch, Instant due) {
    if (watch.due == due) {
        return;
    }
    by_due_.erase({watch.due, deployment});
    watch.due = due;
    if (due != Instant::max()) {
        by_due_.insert({due, deployment});
    }
}

void Deployments::look_again(Instant now) {
    for (auto& [id, watch] : watches_) {
        watch.healthy_seen = -1;
        set_due(id, watch, std::min(watch.due, now + kRepeatAfter));
        watch.allocs_due = std::min(watch.allocs_due, now + kRepeatAfter);
    }
}

Instant Deployments::next_deadline() const {
    return by_due_.empty() ? Instant::max() : by_due_.begin()->first;
}

std::vector<state::Command> Deployments::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    std::vector<std::pair<Uuid, Instant>> later;
    state::commands::EvalUpsert woken;
    const auto wake = [&] {
        if (!woken.evals.empty()) {
            commands.push_back(state::make_command(woken, wall, rng.next()));
            woken.evals.clear();
        }
    };
    while (!by_due_.empty() && by_due_.begin()->first <= now) {
        const Uuid id = by_due_.begin()->second;
        Watch& watch = watches_.at(id);
        set_due(id, watch, Instant::max());
        const model::Deployment* d = snapshot.deployment(id);
        if (d == nullptr || !model::is_active(d->status)) {
            watches_.erase(id);
            continue;
        }
        Instant next = Instant::max();
        if (auto command = step(*d, watch, next, snapshot, now, wall, rng, woken.evals)) {
            commands.push_back(std::move(*command));
        }
        if (woken.evals.size() >= kWokenTogetherMax) {
            wake();
        }
        later.emplace_back(id, next);
    }
    wake();
    for (const auto& [id, next] : later) {
        Watch& watch = watches_.at(id);
        set_due(id, watch, next);
    }
    return commands;
}

/// One deployment. `due`: when to look again if nothing changes.
std::optional<state::Command> Deployments::step(
    const model::Deployment& d,
    Watch& watch,
    Instant& due,
    const state::Snapshot& snapshot,
    Instant now,
    WallTime wall,
    Rng& rng,
    std::vector<model::Evaluation>& evals
) {
    // Each plan and each verdict changes the deployment's counts; only these say something new
    // about allocations that were looked at before.
    const Stage stage{d.status, std::ranges::count_if(d.task_groups, [](const auto& group) {
                          return group.second.promoted;
                      })};
    if (stage != watch.stage) {
        watch.stage = stage;
        watch.allocs_due = now;
    }
    const auto job = snapshot.job(d.namespace_, d.job_id);
    // What waits for other regions has not begun, or is in place already.
    const bool rests = d.status == DeploymentStatus::Paused ||
                       d.status == DeploymentStatus::Pending || model::is_in_place(d.status);
    if (rests || job == nullptr || job->stop) {
        return std::nullopt;
    }
    const Clocks clocks{now, wall};
    const auto again = [&] {
        due = std::min(due, now + kRepeatAfter);
        watch.allocs_due = std::min(watch.allocs_due, due);
    };
    Look look;
    if (watch.allocs_due <= now) {
        look = look_at(snapshot, d, watch.ripe, watch.judged, clocks);
        watch.ripe = std::move(look.ripe);
        watch.judged = std::move(look.judged);
        // Thousands of deadlines a moment apart are looked at together.
        watch.allocs_due = std::max(
            look.next, now + kFailingPause * static_cast<std::int64_t>(watch.judged.size())
        );
    }
    model::Evaluation eval = watcher_evaluation(*job, d, wall, rng);
    const Progress progress = progress_of(snapshot, d, watch.progress, clocks);
    const std::int64_t healthy = progress.healthy + static_cast<std::int64_t>(look.healthy.size());
    due = std::min(watch.allocs_due, progress.next);
    if (look.fails || progress.overdue) {
        // Asked again only if the command is lost on its way.
        due = now + kRepeatAfter;
        watch.allocs_due = due;
        auto command = verdicts(d, look, std::move(eval));
        make_it_fail(command, snapshot, d, look, progress, options_.keep_versions);
        return state::make_command(command, wall, rng.next());
    }
    if (!look.healthy.empty() || !look.unhealthy.empty()) {
        again();
        watch.healthy_seen = healthy;
        return state::make_command(verdicts(d, look, std::move(eval)), wall, rng.next());
    }
    if (!look.may_retry.empty()) {
        again();
        return state::make_command(retries(look, std::move(eval)), wall, rng.next());
    }
    if (progress.promotes_itself && !progress.waits_for_operator) {
        again();
        state::commands::DeploymentPromote command;
        command.deployment_id = d.id;
        command.eval = std::move(eval);
        return state::make_command(command, wall, rng.next());
    }
    const auto available = available_between_steps(snapshot, *job, d, wall);
    if (available) {
        due = std::min(due, now + kAvailabilityCountedAfter + kFailingPause * *available);
    }
    const bool has_news =
        healthy != watch.healthy_seen || (available && available != watch.available_seen);
    if (has_news && scheduler_can_go_on(*job, d)) {
        evals.push_back(std::move(eval));
    }
    watch.available_seen = available;
    watch.healthy_seen = healthy;
    return std::nullopt;
}

}  // namespace nl::server
