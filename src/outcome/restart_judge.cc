#include "outcome/restart_judge.h"

#include "outcome/task_failures.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::outcome {
namespace {

/// A node may first wait for the instance's open connections, which adds no event.
constexpr Duration kRestartNoticedWithin = minutes(1);
/// What a node adds to the group's deadline, for the tasks to stop.
constexpr Duration kTasksStopWithin = minutes(1);
/// An earlier crash does not explain why a running task fails its checks.
constexpr Duration kCrashExplainsFailureFor = minutes(5);

bool has_died(const Allocation& alloc) {
    return alloc.status == Allocation::Status::Failed || alloc.status == Allocation::Status::Lost;
}

/// Returns why the instance does not serve, or "".
std::string serving_problem(const Allocation& alloc, const CheckProblems& checks) {
    if (!alloc.runs()) {
        return "its tasks do not run";
    }
    const auto found = checks.find(alloc.id);
    return found == checks.end() ? "its checks have not been read" : found->second;
}

/// Nodes judge the health of a service's allocation once. For others, only a long run tells.
bool has_ever_served(const Allocation& alloc) {
    constexpr Duration kLongRun = minutes(1);
    const auto has_run_long = [&](const Task& task) {
        return std::ranges::any_of(crashes_of(task), [&](const Crash& crash) {
            return !crash.started_at.is_zero() && crash.time - crash.started_at >= kLongRun;
        });
    };
    return alloc.is_healthy.value_or(std::ranges::any_of(alloc.tasks, has_run_long));
}

/// Returns the last allocation of each instance that is not a canary.
Map<const Allocation*> latest_of_instances(const RestartedJob& job, const Allocations& allocs) {
    Map<const Allocation*> out;
    for (const Allocation& alloc : allocs) {
        if (alloc.is_canary || !alloc.is_wanted || alloc.has_successor) {
            continue;
        }
        const Allocation*& latest = out[instance_of(job, alloc)];
        latest = latest == nullptr || alloc.create_index > latest->create_index ? &alloc : latest;
    }
    return out;
}

/// Returns the kinds of the task's events since `before`.
std::vector<Event::Kind> events_since(const Allocation& before, const Task& task) {
    std::vector<Event::Kind> out;
    for (const Event& event : task.events) {
        if (event.time > last_event_time(before, task.name)) {
            out.push_back(event.kind);
        }
    }
    return out;
}

}  // namespace

bool is_dead_instance(const RestartedJob& job, const Allocations& allocs, const Allocation& dead) {
    if (!has_died(dead) || dead.has_successor || dead.is_canary ||
        !job.groups.contains(dead.group)) {
        return false;
    }
    const RestartedGroup& group = job.groups.at(dead.group);
    std::int64_t present = 0;
    for (const Allocation& other : allocs) {
        const bool is_same_instance =
            job.runs_on_every_node ? other.node == dead.node : other.name == dead.name;
        const bool is_present = other.is_wanted && !has_died(other) && !other.has_successor;
        if (other.group != dead.group) {
            continue;
        }
        if (is_same_instance && (other.is_live() || other.create_index > dead.create_index)) {
            return false;
        }
        present += is_present ? 1 : 0;
    }
    if (group.runs_to_completion) {
        return dead.is_wanted && dead.version == job.version;
    }
    if (job.runs_on_every_node) {
        // A later version would have replaced it, unless that version excludes its node.
        const bool wants_node =
            dead.version == job.version && !job.ineligible_nodes.contains(dead.node);
        return dead.is_wanted && (wants_node || present == 0);
    }
    // The servers stop a lost allocation even if no node can take its replacement. That instance is
    // absent, like one that was never placed.
    const bool is_absent = dead.status == Allocation::Status::Lost && !dead.is_wanted;
    return present < group.count && (!is_absent || present == 0);
}

Outcome judge_dead_instances(const RestartedJob& job, const Allocations& allocs) {
    std::set<std::string> groups;
    for (const Allocation& alloc : allocs) {
        if (!groups.contains(alloc.group) && is_dead_instance(job, allocs, alloc)) {
            groups.insert(alloc.group);
        }
    }
    if (groups.empty()) {
        return succeeded();
    }
    return failed(fmt::format(
        "An instance of group \"{}\" has failed, and does not run. To replace it: {} job eval "
        "-force-reschedule {}",
        fmt::join(groups, "\" and of \""),
        job.program,
        job.id
    ));
}

InstanceState state_of_instance(
    const RestartedGroup& group, const Allocation& alloc, const CheckProblems& checks, WallTime now
) {
    if (alloc.status == Allocation::Status::Unknown) {
        return InstanceState::Unreachable;
    }
    bool has_crashed = has_died(alloc);
    bool has_recovered = true;
    for (const Task& task : alloc.tasks) {
        const std::vector<Crash> crashes = crashes_of(task);
        const bool is_down = task.state == Task::State::Pending && !task.is_paused;
        has_recovered &= !is_down || std::ranges::count(group.health.main_tasks, task.name) == 0;
        if (!crashes.empty() && (is_down || now - crashes.back().time < kCrashExplainsFailureFor)) {
            has_crashed = true;
            has_recovered &= !is_down && now - task.started_at >= group.health.min_healthy_time;
        }
    }
    const bool serves = group.health.has_checks ? serving_problem(alloc, checks).empty()
                                                : alloc.runs() && has_recovered;
    if (serves) {
        return InstanceState::Serving;
    }
    return has_crashed ? InstanceState::Crashed : InstanceState::Unhealthy;
}

std::string instance_of(const RestartedJob& job, const Allocation& alloc) {
    return job.runs_on_every_node ? alloc.group + "/" + alloc.node : alloc.name;
}

bool awaits_proof_of_restart(
    const RestartedJob& job, const Allocations& allocs, const Allocation& alloc
) {
    if (alloc.has_unproven_restart || has_ever_served(alloc)) {
        return alloc.has_unproven_restart;
    }
    const std::string instance = instance_of(job, alloc);
    const Allocation* deciding = nullptr;
    for (const Allocation& earlier : allocs) {
        const bool is_later = deciding == nullptr || earlier.create_index > deciding->create_index;
        // No node judges the health of a system job, so an update is what ends the doubt.
        const bool was_updated = job.runs_on_every_node && earlier.version != alloc.version;
        if (earlier.create_index < alloc.create_index && is_later &&
            instance_of(job, earlier) == instance &&
            (earlier.has_unproven_restart || has_ever_served(earlier) || was_updated)) {
            deciding = &earlier;
        }
    }
    return deciding != nullptr && deciding->has_unproven_restart;
}

Outcome judge_replacement(
    const Allocation& latest, bool is_successor, bool is_scheduling, Duration time_left
) {
    if (is_successor && latest.status == Allocation::Status::Running) {
        return succeeded();
    }
    const bool has_ended = has_died(latest) || latest.status == Allocation::Status::Complete;
    const auto failure = is_successor ? first_failure(latest) : std::nullopt;
    const std::string why = failure ? failure->text() : "";
    const bool has_crashed = has_failed_after_start(latest);
    if (failure && (has_crashed || time_left <= Duration{} || (has_ended && !is_scheduling))) {
        return failed(fmt::format("its replacement \"{}\" has failed: {}", latest.short_id(), why));
    }
    if (failure) {
        return waiting(fmt::format(
            "Waiting for another start after allocation \"{}\" has failed: {}",
            latest.short_id(),
            why
        ));
    }
    if (has_ended && !is_scheduling) {
        // A batch job's replacement may have done its work before it was seen running.
        return is_successor && !has_died(latest)
                   ? succeeded()
                   : failed("it has stopped, and nothing is going to replace it");
    }
    return waiting();
}

std::string describe_changed_version(
    const RestartedJob& job, const Allocations& before, const Allocations& after
) {
    const Map<const Allocation*> earlier = latest_of_instances(job, before);
    const Allocation* from = nullptr;
    const Allocation* to = nullptr;
    for (const auto& [instance, alloc] : latest_of_instances(job, after)) {
        const auto old = earlier.find(instance);
        const bool has_changed = old != earlier.end() && old->second->id != alloc->id &&
                                 old->second->version != alloc->version;
        // A step back is what the user must not miss.
        if (has_changed && (to == nullptr || alloc->version < old->second->version)) {
            from = old->second;
            to = alloc;
        }
    }
    if (to == nullptr) {
        return "";
    }
    const std::string change = fmt::format(
        "The replacements in group \"{}\" run version {}, and not version {} as before",
        to->group,
        to->version,
        from->version
    );
    if (to->version > from->version) {
        return change + ".";
    }
    return fmt::format(
        "{0}, because that version is not approved. To try version {1} again{2}",
        change,
        from->version,
        from->version == job.version
            ? fmt::format(
                  ", submit the job with any change, or stop and start it: {0} job stop {1} && {0} "
                  "job start {1}",
                  job.program,
                  job.id
              )
            : fmt::format(": {} job revert {} {}", job.program, job.id, from->version)
    );
}

bool RestartJudge::awaits_checks(const std::string& group) const {
    const auto found = job_.groups.find(group);
    return found != job_.groups.end() && found->second.health.has_checks &&
           !found->second.runs_to_completion && !passed_.contains(group);
}

bool RestartJudge::needs_checks(const Allocation& alloc) const {
    return awaits_checks(alloc.group) && alloc.runs() && !alloc.is_paused();
}

Outcome RestartJudge::judge(
    const Allocations& allocs, const CheckProblems& checks, Duration elapsed
) {
    Outcome out = judge_dead_instances(job_, allocs);
    for (const auto& [name, group] : job_.groups) {
        if (out.has_failed() || !awaits_checks(name)) {
            continue;
        }
        Outcome own = judge_group(name, allocs, checks, elapsed);
        if (own.state == Outcome::State::Succeeded) {
            passed_.insert(name);
        } else {
            out = std::move(own);
        }
    }
    NL_ASSERT(!out.is_waiting() || !out.reason.empty());
    return out;
}

Outcome RestartJudge::judge_group(
    const std::string& group,
    const Allocations& allocs,
    const CheckProblems& checks,
    Duration elapsed
) {
    std::string problem;
    bool have_all_crashed = true;
    for (const Allocation& alloc : allocs) {
        if (alloc.group != group || !alloc.is_live() || alloc.is_paused()) {
            continue;
        }
        const Allocation& first = first_seen_.try_emplace(alloc.id, alloc).first->second;
        problem = serving_problem(alloc, checks);
        if (problem.empty()) {
            return succeeded();
        }
        have_all_crashed = have_all_crashed && has_crashed_since(first, alloc);
    }
    if (problem.empty()) {
        return succeeded();
    }
    const Duration deadline = job_.groups.at(group).health.deadline;
    if (!have_all_crashed && elapsed < deadline) {
        return waiting(fmt::format(
            "Waiting up to {} for an instance of group \"{}\" to pass its checks",
            to_string(deadline),
            group
        ));
    }
    return failed(fmt::format(
        "No instance of group \"{}\" passes its checks: {}. To see why: {} job status {}",
        group,
        have_all_crashed ? "a task has crashed since the restart" : problem,
        job_.program,
        job_.id
    ));
}

Outcome judge_unanswered_restart(
    const Allocation& before,
    const Allocation& now,
    const std::string& check_problem,
    Duration elapsed,
    Duration deadline
) {
    if (!now.is_wanted || has_died(now)) {
        return failed("the allocation stopped during its restart");
    }
    if (std::string crash = crash_since_restart(before, now); !crash.empty()) {
        return failed(std::move(crash));
    }
    bool has_begun = false;
    bool was_signaled = false;
    std::string awaited;
    for (const Task& task : now.tasks) {
        const std::vector<Event::Kind> events = events_since(before, task);
        const auto signal =
            std::ranges::find(events.rbegin(), events.rend(), Event::Kind::RestartSignaled);
        has_begun = has_begun || !events.empty();
        was_signaled = was_signaled || signal != events.rend();
        if (signal != events.rend() &&
            std::find(events.rbegin(), signal, Event::Kind::Started) == signal) {
            awaited = fmt::format("task \"{}\" has not started again", task.name);
        }
    }
    if (!was_signaled) {
        awaited = "the restart has not begun";
    } else if (awaited.empty()) {
        awaited = check_problem;
    }
    if (awaited.empty()) {
        return succeeded();
    }
    return elapsed < (has_begun ? deadline + kTasksStopWithin : kRestartNoticedWithin)
               ? waiting(awaited)
               : failed(awaited);
}

}  // namespace nl::outcome
