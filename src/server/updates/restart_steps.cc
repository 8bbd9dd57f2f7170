// Follows each step of a restart, from the request to its allocation until it has stayed healthy.
#include "base/error_reason.h"
#include "model/allocation/end_reason.h"
#include "model/allocation/task_event_words.h"
#include "model/runs/steps.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/serving.h"
#include "server/updates/replacements.h"
#include "server/updates/restart_round.h"
#include "server/updates/restarts.h"
#include "state/queries/instances.h"
#include "state/queries/items.h"
#include "state/queries/replacements.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

using model::RestartMethod;
using model::RestartStage;
using state::AllocView;

/// Calls in flight per restart. A node's session has room for protocol::kMaxOpenCalls.
constexpr std::int64_t kRestartCallsMax = 64;
/// How long a node may take to connect again, and to report what it has done meanwhile.
constexpr Duration kRestartNodeReturns = seconds(5);
/// The limit for a successor that waits in a queue, or for its predecessor's disk.
constexpr Duration kRestartHandoverMax = hours(24);

void fail_step(model::RestartStep& step, std::string problem) {
    step.stage = RestartStage::Failed;
    step.problem = std::move(problem);
}

/// Returns true if the servers have ended the allocation, as in a drain.
bool was_taken_away(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Lost ||
           (alloc.server_terminal() && alloc.client_status() != model::AllocClientStatus::Failed);
}

/// Returns true if the node has begun to restart the task, or any task for "", after `time`.
bool has_begun_restart(const AllocView& alloc, const std::string& task, WallTime time) {
    return std::ranges::any_of(alloc.task_states(), [&](const auto& state) {
        return (task.empty() || state.first == task) &&
               std::ranges::any_of(state.second.events, [&](const model::TaskEvent& event) {
                   return event.time > time.unix_ns && is_restart_event(event);
               });
    });
}

bool has_started_since(const AllocView& alloc, WallTime time) {
    bool has_started = false;
    for (const auto& [name, task] : alloc.task_states()) {
        if (!task.events.empty() && task.events.back().time > time.unix_ns &&
            task.state == "running" && is_restart_event(task.events.back())) {
            return false;
        }
        has_started = has_started || task.started_at > time;
    }
    return has_started;
}

}  // namespace

RestartRound::RestartRound(const Input& in, model::Evaluation& restart, RestartMemory& memory)
    : in_(in),
      restart_(restart),
      record_(*restart.restart),
      memory_(memory),
      histories_(in.snapshot, in.job) {}

RestartRound::Output RestartRound::run() {
    for (const AllocView alloc : in_.snapshot.allocs_of_job(in_.job.namespace_, in_.job.id)) {
        // Below feature level 15, a new leader knows only the replacements of a rolling restart.
        const auto& replacement = alloc.details().replacement;
        if (replacement && replacement->owner_id == restart_.id &&
            !std::ranges::contains(record_.steps, alloc.id(), &model::RestartStep::alloc_id)) {
            record_.steps.push_back(
                {.alloc_id = alloc.id(),
                 .group = alloc.task_group(),
                 .batch = 1,
                 .was_serving = true,
                 .must_serve = true}
            );
        }
        if (alloc.terminal()) {
            continue;
        }
        RestartWatch& watch = watch_of(alloc.id());
        const WallTime last_start = run_times(alloc).last_start;
        if (!is_serving(in_.snapshot, alloc, in_.wall) || is_unreachable(alloc)) {
            watch.serving_since.reset();
        } else if (!watch.serving_since || watch.last_start != last_start) {
            watch.serving_since = in_.now;
        }
        watch.last_start = last_start;
    }
    for (model::RestartStep& step : record_.steps) {
        if (step.stage <= RestartStage::Started) {
            follow(step);
        }
    }
    decide();
    return std::move(out_);
}

RestartWatch& RestartRound::watch_of(const Uuid& alloc) {
    return memory_.watches.try_emplace(alloc, RestartWatch{.since = in_.now, .active_at = in_.now})
        .first->second;
}

bool RestartRound::is_unreachable(const AllocView& alloc) const {
    const model::Node* node = in_.snapshot.node(alloc.node_id());
    return alloc.client_status() == model::AllocClientStatus::Unknown || node == nullptr ||
           node->status != model::NodeStatus::Ready || in_.missing_nodes.contains(node->id);
}

bool RestartRound::is_scheduling(const AllocView& alloc) const {
    const WallTime horizon = in_.wall + restart_limits(alloc).deadline;
    return std::ranges::any_of(
        in_.snapshot.evals_of_job(in_.job.namespace_, in_.job.id),
        [&](const model::Evaluation& eval) {
            return eval.status == model::EvalStatus::Pending && !is_restart(eval) &&
                   eval.wait_until < horizon;
        }
    );
}

bool RestartRound::has_stayed_healthy(const AllocView& alloc, bool is_successor) {
    const std::optional<Instant> since = watch_of(alloc.id()).serving_since;
    const Duration time =
        record_.options.no_min_healthy_time ? Duration{} : restart_limits(alloc).min_healthy_time;
    if (!since || in_.now < *since + time) {
        out_.due = std::min(out_.due, since ? *since + time : Instant::max());
        return false;
    }
    // Its node judges it too, but by the migrate block, which may take longer than a deployment.
    const auto& migrate = alloc.group().migrate;
    return !is_successor || !migrate || time < migrate->min_healthy_time ||
           sched::is_available_alloc(in_.snapshot, alloc, alloc.group(), in_.wall);
}

void RestartRound::wait_for(const std::string& what) {
    waiting_ = waiting_.empty() ? "Waiting " + what : waiting_;
}

void RestartRound::follow(model::RestartStep& step) {
    const auto old = in_.snapshot.alloc(step.alloc_id);
    if (!old) {
        // It was garbage-collected. Its successor still counts in its group.
        step.stage = RestartStage::Done;
        return;
    }
    const bool stays = record_.options.method == RestartMethod::InPlace && !was_taken_away(*old);
    std::optional<AllocView> alloc = stays ? old : in_.snapshot.alloc(step.successor);
    if (!stays && (step.stage == RestartStage::Stopping || !alloc || was_taken_away(*alloc))) {
        if (step.stage == RestartStage::Started) {
            watch_of(old->id()).since = in_.now;
        }
        alloc = histories_.successor(*old, restart_.create_index);
        step.stage = RestartStage::Stopping;
        step.successor = alloc ? alloc->id() : Uuid{};
        step.node_time = {};
    }
    if (step.stage == RestartStage::Stopping) {
        stays ? restart_in_place(step, *old) : replace(step, *old);
        if (step.stage == RestartStage::Started && alloc) {
            watch_of(alloc->id()).since = in_.now;
        }
    }
    if (step.stage == RestartStage::Started && alloc) {
        judge(step, *alloc);
    }
    const RestartLimits limits = restart_limits(*old);
    const bool hands_over = model::runs_to_completion(old->job(), old->group()) ||
                            (old->group().ephemeral_disk && old->group().ephemeral_disk->migrate);
    const Duration grace = hands_over && !stays    ? kRestartHandoverMax
                           : stays || is_rolling() ? kRestartStallGrace
                                                   : Duration{};
    if (step.stage == RestartStage::Stopping &&
        in_.now - watch_of(old->id()).since > limits.time_to_stop + limits.deadline + grace) {
        fail_step(step, fmt::format("it has not started within {}", to_string(limits.deadline)));
    }
}

void RestartRound::restart_in_place(model::RestartStep& step, const AllocView& alloc) {
    RestartWatch& watch = watch_of(alloc.id());
    if (!watch.result) {
        fail_step(step, watch.result.error().message);
        // Nothing was stopped, so the same cannot happen to the others.
        step.stage = watch.result.error().reason == ErrorReason::NodeNotConnected
                         ? RestartStage::Ignored
                         : step.stage;
        return;
    }
    const model::RestartOptions& options = record_.options;
    std::vector<std::string> tasks =
        options.tasks.empty() ? std::vector<std::string>{""} : options.tasks;
    std::erase_if(tasks, [&](const std::string& task) {
        const bool has_task =
            task.empty() || std::ranges::contains(alloc.group().tasks, task, &model::Task::name);
        return !has_task || (watch.knows_requests ? watch.requested.contains(task)
                                                  : has_begun_restart(alloc, task, step.node_time));
    });
    const Duration quiet = in_.now - watch.active_at;
    if (!watch.is_calling && tasks.empty() &&
        (has_started_since(alloc, step.node_time) ||
         (watch.knows_requests && quiet >= kRestartSettles))) {
        step.stage = RestartStage::Started;
        return;
    }
    const auto is_calling = [](const auto& entry) { return entry.second.is_calling; };
    if (!watch.is_calling && !tasks.empty() &&
        (watch.knows_requests || quiet >= kRestartNodeReturns) &&
        std::ranges::count_if(memory_.watches, is_calling) < kRestartCallsMax) {
        if (!std::exchange(watch.knows_requests, true)) {
            // The others have begun to restart.
            watch.requested = {options.tasks.begin(), options.tasks.end()};
            std::erase_if(watch.requested, [&](const std::string& task) {
                return std::ranges::contains(tasks, task);
            });
        }
        watch.requested.insert(tasks.front());
        watch.is_calling = true;
        watch.was_connected = !is_unreachable(alloc);
        CallOpen& call = out_.calls.emplace_back();
        call.node = alloc.node_id();
        call.patience = kRestartNodeReturns;
        call.request.method = protocol::CallMethod::Restart;
        call.request.alloc_id = alloc.id();
        call.request.task = tasks.front();
        call.request.all_tasks = options.all_tasks;
        call.request.no_shutdown_delay = options.no_shutdown_delay;
    }
    if (in_.now - watch.since >= kRestartSettles) {
        const model::TaskEvent event = newest_event(alloc);
        wait_for(fmt::format(
            "for allocation \"{}\": {}",
            restart_display_id(alloc.id()),
            event.type == "Started" && event.time > step.node_time.unix_ns
                ? "its checks have yet to pass"
                : "its last event is: " + model::display_message(event)
        ));
    }
}

void RestartRound::request_replacement(const AllocView& old) {
    const model::DesiredTransition& wish = old.details().desired_transition;
    const bool is_first = watch_of(old.id()).requested.insert("").second;
    const bool has_failed = old.client_status() == model::AllocClientStatus::Failed;
    state::commands::TransitionItem item{.alloc_id = old.id()};
    if (is_rolling()) {
        item = planned_replacement(old, model::ReplacementOwner::Restart, restart_.id);
    } else if (has_failed && old.job().type == "service") {
        // Stopping it would not end its reschedule delay, which would hold up the rest.
        item.transition = state::retry_transition(old);
    } else {
        item.transition = {
            .migrate = true,
            .reschedule = false,
            .no_shutdown_delay = record_.options.no_shutdown_delay
        };
        if (has_failed && state::runs_once_per_node(in_.job)) {
            item.transition.force_reschedule = true;
        }
    }
    if (is_first || !(wish.migrate.value_or(false) || wish.force_reschedule.value_or(false))) {
        out_.transitions.items.push_back(item);
        out_.needs_evaluation = true;
    }
}

void RestartRound::replace(model::RestartStep& step, const AllocView& old) {
    const auto next = in_.snapshot.alloc(step.successor);
    const model::AllocReplacement* record = old.details().replacement.get();
    record = record != nullptr && record->owner_id == restart_.id ? record : nullptr;
    if (record != nullptr && !record->failure.empty()) {
        fail_step(
            step,
            old.terminal() ? fmt::format(
                                 "{} had to stop first, and its successor failed: {}",
                                 old.name(),
                                 record->failure
                             )
                           : fmt::format(
                                 "{} keeps running, because its successor failed: {}",
                                 old.name(),
                                 record->failure
                             )
        );
        return;
    }
    RestartWatch& watch = watch_of(old.id());
    const bool is_finished_work = record_.options.method == RestartMethod::Reschedule &&
                                  !old.server_terminal() && !next && watch.requested.empty();
    if (state::is_open_replacement(record)) {
        // An allocation from before the request replaces another, such as a canary's predecessor.
        if (next && next->create_index() > record->create_index && !next->terminal() &&
            has_stayed_healthy(*next, true) && !model::runs_to_completion(old.job(), old.group())) {
            out_.ends.items.push_back({.alloc_id = old.id(), .successor = next->id()});
            out_.needs_evaluation = true;
        }
    } else if (!old.terminal() || is_finished_work) {
        request_replacement(old);
        watch.active_at = in_.now;
    } else if (next && (next->client_status() != model::AllocClientStatus::Pending ||
                        !run_times(*next).crashed_run.is_zero())) {
        step.stage = RestartStage::Started;
        // A planned replacement has outlasted the crashes before its successor was healthy.
        const bool was_judged = record != nullptr && next->healthy().value_or(false);
        step.node_time = was_judged ? run_times(*next).last_failure : WallTime{};
        return;
    } else if (next || is_scheduling(old)) {
        watch.active_at = in_.now;
    } else if (state::runs_once_per_node(in_.job) && watch.requested.insert("again").second) {
        // The evaluation that stops a system job's allocation may not place the next.
        out_.needs_evaluation = true;
    } else if (in_.now - watch.active_at >= kRestartSettles) {
        // Otherwise the job no longer wants the instance, or the end of the restart finds it dead.
        step.stage = RestartStage::Done;
        if (lacks_room(in_.snapshot, old)) {
            fail_step(step, "it has stopped, and no node can run its replacement");
        }
        return;
    }
    if (is_rolling() || in_.now - watch.since >= kRestartSettles) {
        wait_for(fmt::format("for the replacement of {} to be healthy", old.name()));
    }
}

void RestartRound::judge(model::RestartStep& step, const AllocView& alloc) {
    const bool is_successor = alloc.id() != step.alloc_id;
    const std::string id = restart_display_id(alloc.id());
    const std::string subject = is_successor ? fmt::format("its replacement \"{}\"", id) : "it";
    const bool is_finite = model::runs_to_completion(alloc.job(), alloc.group());
    const RestartLimits limits = restart_limits(alloc);
    const RestartWatch& watch = watch_of(alloc.id());
    // No node judges a system job, so a successor that hangs would hold up the end for nothing.
    const bool is_uncured =
        is_rolling() && !step.must_serve && state::runs_once_per_node(in_.job) &&
        sched::serving_of(in_.snapshot, alloc, in_.wall) == sched::Serving::Down;
    const Duration limit =
        limits.deadline + (watch.serving_since ? limits.min_healthy_time : Duration{});
    if (alloc.client_status() == model::AllocClientStatus::Failed ||
        (!is_finite && run_times(alloc).crashed_run > step.node_time)) {
        const bool may_exit = !alloc.terminal() && !record_.options.no_min_healthy_time &&
                              model::exit_code(alloc.task_states()) == 0;
        fail_step(
            step,
            fmt::format(
                "{} has failed: {}{}",
                subject,
                model::end_reason(alloc.task_states()),
                may_exit ? "; if it is meant to exit, pass -no-min-healthy-time" : ""
            )
        );
    } else if (is_finite || alloc.terminal() || has_stayed_healthy(alloc, is_successor)) {
        step.stage = RestartStage::Done;
    } else if (is_uncured) {
        fail_step(
            step,
            fmt::format(
                "{} on node {} fails its checks as it did before", alloc.name(), alloc.node_name()
            )
        );
    } else if (in_.now - watch.since >= limit && (step.must_serve || is_rolling())) {
        fail_step(
            step, fmt::format("{} was not healthy within {}", subject, to_string(limits.deadline))
        );
    } else if (in_.now - watch.since >= limit) {
        step.stage = RestartStage::Ignored;
    } else if (watch.serving_since) {
        wait_for(fmt::format(
            "until allocation \"{}\" has stayed healthy for {}",
            id,
            to_string(limits.min_healthy_time)
        ));
    } else {
        wait_for(fmt::format(
            "up to {} for allocation \"{}\" to serve after its restart",
            to_string(limits.deadline),
            id
        ));
    }
}

}  // namespace nl::server
