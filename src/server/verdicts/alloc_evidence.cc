#include "server/verdicts/alloc_evidence.h"

#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/task_event_words.h"
#include "model/allocation/unreleased_image.h"
#include "model/stored_phrases.h"
#include "release/environments.h"
#include "server/verdicts/failure_causes.h"
#include "server/verdicts/hints.h"
#include "server/verdicts/template_waits.h"
#include "state/queries/items.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server::verdicts {
namespace {

using model::AllocClientStatus;
using model::TaskState;
using state::AllocView;

/// Maximum number of predecessors to follow when searching for the first failure.
constexpr int kPredecessorsMax = 16;
/// How long a job is degraded after it has started on empty or different data.
constexpr Duration kReplacedDataStatusDuration = hours(24);

bool has_failures(const TaskState& task) {
    return task.trouble && task.trouble->failures > 0;
}

struct AttemptFailure {
    std::string message;
    FailureCause cause;
};

/// Returns how the last failed attempt terminated. Ignores the events of later attempts.
AttemptFailure end_of_attempt(const TaskState& task) {
    TaskState then;
    for (const model::TaskEvent& event : task.events) {
        const bool is_later = has_failures(task) && event.time > task.trouble->at.unix_ns;
        // Missing the healthy deadline is a consequence, not a cause.
        if (!is_later && event.type != "Alloc Unhealthy") {
            then.events.push_back(event);
        }
    }
    const auto last = [&](std::string_view type) {
        return std::find_if(then.events.rbegin(), then.events.rend(), [&](const auto& event) {
            return event.type == type;
        });
    };
    if (const auto* event = model::failure_reason_event(then);
        event != nullptr && event->type != "Terminated") {
        const std::string reason = model::failure_reason(then);
        // Only formats text: the artifact is not named twice.
        const bool needs_prefix =
            event->type == "Failed Artifact Download" && !reason.contains("artifact");
        return {needs_prefix ? "artifact: " + reason : reason, cause_of_event(*event)};
    }
    if (const auto killed = last("Killing");
        task.failed && killed != then.events.rend() && !killed->kill_reason.empty()) {
        // The node killed the task, so the reason is more useful than the signal. The node records
        // the cause in the hook message that announces the kill.
        const auto notice = last("Task hook message");
        const bool is_announced =
            notice != then.events.rend() && notice->message == killed->kill_reason;
        return {killed->kill_reason, cause_of_event(is_announced ? *notice : *killed)};
    }
    const auto end = last("Terminated");
    if (end == then.events.rend()) {
        const auto* event = model::failure_reason_event(task);
        return {
            model::failure_reason(task),
            event != nullptr ? cause_of_event(*event) : FailureCause::Unknown
        };
    }
    const FailureCause cause = cause_of_event(*end);
    if (!end->message.empty()) {
        return {end->message, cause};
    }
    if (cause == FailureCause::OutOfMemory) {
        return {"OOM Killed", cause};
    }
    return {
        end->signal != 0 ? fmt::format("terminated by signal {}", end->signal)
                         : fmt::format("exit code {}", end->exit_code),
        cause
    };
}

Evidence about_task(const AllocView& alloc, const std::string& task, std::string what) {
    Evidence out{.what = std::move(what), .alloc = alloc.id(), .task = task};
    out.since = WallTime{alloc.create_time()};
    return out;
}

/// Prefixes the message with the task's name if the group has several tasks.
void name_task(const AllocView& alloc, Evidence& evidence) {
    if (alloc.group().tasks.size() > 1) {
        evidence.what = fmt::format("task \"{}\": {}", evidence.task, evidence.what);
    }
}

Evidence task_failure(const AllocView& alloc, const std::string& name, const TaskState& task) {
    AttemptFailure failure = end_of_attempt(task);
    if (failure.message.empty()) {
        failure.message = alloc.client_description();
        failure.cause = cause_of_stored_text(failure.message);
    }
    Evidence out = about_task(alloc, name, std::move(failure.message));
    out.since = has_failures(task) ? task.trouble->since : WallTime{alloc.modify_time()};
    out.last_error = has_failures(task) ? task.trouble->last_error : "";
    out.hint = hint_for_failure(failure.cause, out);
    reword_template_wait(out, alloc.namespace_());
    name_task(alloc, out);
    return out;
}

Evidence check_failure(
    const AllocView& alloc, const std::string& task, const model::CheckTrouble& check
) {
    Evidence out = about_task(alloc, task, check.output);
    out.since = check.since;
    out.last_error = check.last_error;
    out.hint = hint_for_check(out);
    // A generated check name is not informative.
    const bool is_named = !check.check.empty() && !check.check.starts_with("service: ");
    out.what = fmt::format(
        "{} of service \"{}\" fails{}{}",
        is_named ? fmt::format("check \"{}\"", check.check) : "a check",
        check.service,
        check.output.empty() ? "" : ": ",
        check.output
    );
    return out;
}

/// The node's clock may be ahead of the servers'.
WallTime clamp_to_report_time(const AllocView& alloc, WallTime at) {
    return std::min(at, WallTime{alloc.modify_time()});
}

/// Returns how long the task must run to count as recovered. After repeated failures, it must
/// outlast its previous attempt.
Duration stabilization_time(const TaskState& task) {
    const bool repeats = has_failures(task) && task.trouble->failures > 1;
    return repeats ? std::clamp(task.trouble->lasted * 2, model::kCalmTime, model::kCalmMax)
                   : model::kCalmTime;
}

/// Returns the failed allocation of the same version that this one replaced.
std::optional<AllocView> failed_before(const state::Snapshot& state, const AllocView& alloc) {
    const state::AllocDetails& details = alloc.details();
    auto before =
        details.reschedule_tracker ? state.alloc(details.previous_allocation) : std::nullopt;
    const bool counts = before && before->client_status() == AllocClientStatus::Failed &&
                        before->job().version == alloc.job().version;
    return counts ? before : std::nullopt;
}

/// Returns when the failures started. A failure soon after placement continues those of the
/// predecessor.
WallTime first_failure(const state::Snapshot& state, AllocView alloc, WallTime since) {
    for (int i = 0; i < kPredecessorsMax; ++i) {
        const auto before = failed_before(state, alloc);
        if (!before || since > WallTime{alloc.create_time()} + model::kCalmMax) {
            break;
        }
        alloc = *before;
        since = WallTime{alloc.modify_time()};
        for (const auto& [name, task] : alloc.task_states()) {
            since = has_failures(task) ? std::min(since, task.trouble->since) : since;
        }
    }
    return since;
}

/// Returns when the task stops counting as failing: nullopt if it is not failing, or zero if it has
/// not restarted yet.
std::optional<WallTime> fails_until(const AllocView& alloc, const TaskState& task, WallTime now) {
    if (task.failed) {
        return WallTime{};
    }
    if (!has_failures(task)) {
        // States that earlier releases stored have no failure history.
        const bool waits = task.state == "pending" && !task.events.empty() &&
                           task.events.back().type == "Restarting" &&
                           task.events.back().start_delay > 0;
        return waits ? std::optional(WallTime{}) : std::nullopt;
    }
    if (task.state == "dead" || task.paused.ends_with("_pause")) {
        return std::nullopt;
    }
    if (task.started_at <= task.trouble->at) {
        return WallTime{};
    }
    // A later manual restart must not revive an old failure.
    const bool is_next_attempt =
        std::ranges::count_if(task.events, [&](const auto& event) {
            return event.type == "Started" && event.time > task.trouble->at.unix_ns;
        }) <= 1;
    const WallTime from = is_next_attempt ? task.started_at : task.trouble->at;
    const WallTime until = clamp_to_report_time(alloc, from) + stabilization_time(task);
    return now < until ? std::optional(until) : std::nullopt;
}

std::optional<TaskObservation> task_wait(
    const state::Snapshot& state,
    const AllocView& alloc,
    const std::string& name,
    const TaskState& task,
    WallTime now
) {
    TaskObservation out;
    if (task.paused.ends_with("_pause")) {
        const bool is_asked = task.paused == "force_pause";
        out = {Tasks::Paused, about_task(alloc, name, is_asked ? "on request" : "by its schedule")};
    } else if (task.state != "pending" || task.events.empty()) {
        return std::nullopt;
    } else if (const model::TaskEvent& last = task.events.back(); last.type == "Waiting") {
        out = {Tasks::Waiting, about_task(alloc, name, last.message)};
    } else if (last.type == "Secrets" || last.type == "Vault") {
        out = {Tasks::Blocked, about_task(alloc, name, last.type + ": " + last.message)};
        out.evidence.hint = {
            "secret-missing",
            "Create the secret in Vault, and allow the job's role to read it. The task then starts "
            "automatically.",
            "alloc"
        };
    } else if (last.type == "Template") {
        out = {Tasks::Blocked, about_task(alloc, name, last.message)};
        if (!reword_template_wait(out.evidence, alloc.namespace_(), &state)) {
            return std::nullopt;
        }
        out.evidence.hint.help += " The task then starts automatically.";
    } else if (last.type == "Volume") {
        // Attaching a volume takes some time.
        const WallTime overdue = WallTime{alloc.create_time()} + model::kCalmTime;
        out = {
            now < overdue ? Tasks::Waiting : Tasks::Blocked, about_task(alloc, name, last.message)
        };
        out.evidence.until = now < overdue ? overdue : WallTime{};
        out.evidence.hint = {
            "volume-waits",
            "Run nomad-lite volume status to see the volume's claims and their progress.",
            "alloc"
        };
    } else if (model::is_pull_retry(last)) {
        out = {Tasks::Blocked, about_task(alloc, name, last.driver_message)};
        out.evidence.hint = hint_for_failure(cause_of_event(last), out.evidence);
    } else {
        return std::nullopt;
    }
    name_task(alloc, out.evidence);
    return out;
}

std::optional<TaskObservation> replaced_data(
    const AllocView& alloc, const std::string& name, const TaskState& task, WallTime now
) {
    const auto event =
        std::ranges::find(task.events, model::kDataReplacedEvent, &model::TaskEvent::type);
    if (event == task.events.end()) {
        return std::nullopt;
    }
    TaskObservation out{Tasks::DataReplaced, about_task(alloc, name, event->message)};
    out.evidence.since = clamp_to_report_time(alloc, WallTime{event->time});
    out.evidence.until = out.evidence.since + kReplacedDataStatusDuration;
    return now < out.evidence.until ? std::optional(std::move(out)) : std::nullopt;
}

/// The node repeats its message before each start that falls back to the image's tag.
std::optional<TaskObservation> replaced_image(
    const AllocView& alloc, const std::string& name, const TaskState& task
) {
    int starts = 0;
    for (auto event = task.events.rbegin(); event != task.events.rend() && starts < 2; ++event) {
        starts += event->type == "Started" ? 1 : 0;
        if (task.state != "running" || !model::reports_unreleased_image(*event)) {
            continue;
        }
        TaskObservation out{
            Tasks::ImageReplaced,
            about_task(
                alloc,
                name,
                fmt::format(
                    "node \"{}\" lacks the image that this version was deployed with, so it runs "
                    "an image that was not released",
                    alloc.node_name()
                )
            )
        };
        out.evidence.since = clamp_to_report_time(alloc, WallTime{event->time});
        const std::string environment = release::split_environment_job(alloc.job_id()).environment;
        out.evidence.hint = {
            "image-replaced",
            "Load the released image on that node and restart the job, or release the current one "
            "from the project's directory: nomad-lite deploy" +
                (environment.empty() ? "" : " -environment " + environment)
        };
        name_task(alloc, out.evidence);
        return out;
    }
    return std::nullopt;
}

/// Returns the predecessor's failure until this allocation has run long enough to count as
/// recovered.
std::optional<TaskObservation> inherited_failure(
    const state::Snapshot& state, const AllocView& alloc, WallTime now
) {
    const bool runs = alloc.client_status() == AllocClientStatus::Running;
    if (runs && now >= WallTime{alloc.modify_time()} + model::kCalmMax) {
        return std::nullopt;
    }
    const auto before = failed_before(state, alloc);
    if (!before) {
        return std::nullopt;
    }
    WallTime until;
    if (runs) {
        Duration stable_time = model::kCalmTime;
        for (const auto& [name, task] : before->task_states()) {
            stable_time = std::max(stable_time, stabilization_time(task));
        }
        for (const auto& [name, task] : alloc.task_states()) {
            // For a restarted task, only the allocation's age is known.
            const WallTime began =
                task.restarts > 0 ? WallTime{alloc.create_time()} : task.started_at;
            until = std::max(until, clamp_to_report_time(alloc, began) + stable_time);
        }
        if (now >= until) {
            return std::nullopt;
        }
    }
    TaskObservation out{Tasks::Failing, failure_of(state, *before)};
    out.evidence.until = until;
    return out;
}

}  // namespace

std::optional<TaskObservation> tasks_of(
    const state::Snapshot& state, const AllocView& alloc, WallTime now
) {
    std::optional<TaskObservation> worst;
    if (!alloc.row().task_states.is_uneventful()) {
        for (const auto& [name, task] : alloc.task_states()) {
            if (const auto until = fails_until(alloc, task, now)) {
                TaskObservation out{Tasks::Failing, task_failure(alloc, name, task)};
                out.evidence.since = first_failure(state, alloc, out.evidence.since);
                out.evidence.until = *until;
                return out;
            }
            for (const auto& seen :
                 {task_wait(state, alloc, name, task, now),
                  replaced_data(alloc, name, task, now),
                  replaced_image(alloc, name, task)}) {
                if (seen && (!worst || seen->state > worst->state)) {
                    worst = seen;
                }
            }
        }
    }
    if (worst || !alloc.details().reschedule_tracker) {
        return worst;
    }
    return inherited_failure(state, alloc, now);
}

Evidence failure_of(const state::Snapshot& state, const AllocView& alloc) {
    if (state::is_complete_by_timeout(alloc)) {
        const Duration limit = alloc.group().max_run_duration.value_or(Duration{});
        Evidence out{
            .what = fmt::format("max_run_duration of {} exceeded", to_string(limit)),
            .since = WallTime{alloc.modify_time()},
            .alloc = alloc.id()
        };
        out.hint = hint_for_failure(FailureCause::RunDuration, out);
        return out;
    }
    if (state::is_killed_by_drain(alloc)) {
        return {
            .what = fmt::format(
                "the drain of node \"{}\" stopped it, and reschedule allows no attempts",
                alloc.node_name()
            ),
            .hint =
                {"drained",
                 "Give drains a longer deadline, or allow the group to reschedule.",
                 "alloc"},
            .since = WallTime{alloc.modify_time()},
            .alloc = alloc.id()
        };
    }
    const Map<TaskState> tasks = alloc.task_states();
    // Prefer the task that failed over the siblings that were stopped with it.
    const auto blame = [](const auto& entry) {
        return (entry.second.failed ? 2 : 0) + (has_failures(entry.second) ? 1 : 0);
    };
    if (const auto task = std::ranges::max_element(tasks, {}, blame);
        task != tasks.end() && blame(*task) > 0) {
        Evidence out = task_failure(alloc, task->first, task->second);
        out.since = first_failure(state, alloc, out.since);
        return out;
    }
    for (const auto& [name, task] : tasks) {
        if (task.trouble && !task.trouble->checks.empty()) {
            return check_failure(alloc, name, task.trouble->checks.back());
        }
    }
    Evidence out{.what = model::failure_reason(tasks), .alloc = alloc.id()};
    if (alloc.client_status() == AllocClientStatus::Lost) {
        out.what =
            fmt::format("node \"{}\" was lost while the allocation was running", alloc.node_name());
        out.hint = {
            std::string(name_of(Cause::NodeLost)),
            "Bring the node back, or allow the group to reschedule.",
            "alloc"
        };
    } else {
        if (out.what.empty() && alloc.client_status() == AllocClientStatus::Failed) {
            out.what = alloc.client_description();
        }
        out.hint = hint_for_failure(cause_of_stored_text(out.what), out);
        reword_template_wait(out, alloc.namespace_());
    }
    out.since = WallTime{alloc.modify_time()};
    return out;
}

Evidence failure_of(const state::Snapshot& state, const model::Deployment& deployment) {
    Evidence out;
    for (const AllocView alloc : state.allocs_of_deployment(deployment.id)) {
        if (alloc.client_status() == AllocClientStatus::Failed ||
            !alloc.healthy().value_or(false)) {
            out = failure_of(state, alloc);
        }
        if (!out.what.empty()) {
            break;
        }
    }
    if (out.what.empty()) {
        const std::string& description = deployment.status_description;
        out = {.what = description.substr(0, description.find(" - "))};
    }
    out.since = WallTime{deployment.modify_time};
    out.version = deployment.job_version;
    return out;
}

WallTime pending_until(const AllocView& alloc) {
    // A group's services are marked unhealthy while its tasks stop for a requested restart.
    Duration stopping;
    const Map<TaskState> states = alloc.task_states();
    for (const model::Task& task : alloc.group().tasks) {
        const auto state = states.find(task.name);
        const bool is_restarted =
            state != states.end() &&
            std::ranges::count(state->second.events, "Restart Signaled", &model::TaskEvent::type) >
                0;
        if (is_restarted) {
            stopping = std::max(stopping, task.shutdown_delay + task.kill_timeout);
        }
    }
    return WallTime{alloc.modify_time()} + stopping + model::kCalmTime;
}

std::optional<Evidence> failing_check_of(
    const AllocView& alloc,
    std::string_view service,
    bool is_out,
    const ServiceNames& filled_roles,
    WallTime now
) {
    std::optional<Evidence> recovering;
    for (const auto& [name, task] :
         alloc.row().task_states.is_uneventful() ? Map<TaskState>() : alloc.task_states()) {
        for (std::size_t i = 0; task.trouble && i < task.trouble->checks.size(); ++i) {
            const model::CheckTrouble& check = task.trouble->checks[i];
            if ((!service.empty() && check.service != service) ||
                filled_roles.contains(check.service)) {
                continue;
            }
            if (check.ended.is_zero() && is_out) {
                return check_failure(alloc, name, check);
            }
            // The check is failing but the catalog does not show it: the update is in flight, or
            // the check was removed.
            const WallTime until =
                check.ended.is_zero() ? pending_until(alloc)
                                      : clamp_to_report_time(alloc, check.ended) + model::kCalmTime;
            if (now < until) {
                recovering = check_failure(alloc, name, check);
                recovering->until = until;
            }
        }
    }
    if (recovering || !is_out || now < pending_until(alloc)) {
        return recovering;
    }
    Evidence out = about_task(alloc, alloc.group().tasks.front().name, "a check does not pass");
    out.since = WallTime{alloc.modify_time()};
    out.hint = {
        "", "See the check's output: \"nomad-lite alloc checks{namespace} {alloc}\".", "alloc"
    };
    return out;
}

}  // namespace nl::server::verdicts
