#include "outcome/restart_judge.h"

#include "outcome/task_failures.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::outcome {
namespace {

/// A node may first wait for the instance's open connections, which adds no event.
constexpr Duration kRestartNoticedWithin = minutes(1);
/// The node's own limit, with time for the tasks to stop.
constexpr Duration kUnansweredRestartEndsWithin = minutes(6);
/// An earlier crash does not explain why a running task fails its checks.
constexpr Duration kCrashExplainsFailureFor = minutes(5);

bool has_died(const Allocation& alloc) {
    return alloc.status == Allocation::Status::Failed || alloc.status == Allocation::Status::Lost;
}

bool is_paused(const Allocation& alloc) {
    return std::ranges::any_of(alloc.tasks, &Task::is_paused);
}

/// Returns why the instance does not serve, or "".
std::string serving_problem(const Allocation& alloc, const CheckProblems& checks) {
    if (!alloc.runs()) {
        return "its tasks do not run";
    }
    const auto found = checks.find(alloc.id);
    return found == checks.end() ? "its checks have not been read" : found->second;
}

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
    // The servers also stop a service's failed allocation whose replacement finds no node.
    return present < group.count;
}

bool has_crashed_since(const Allocation& before, const Allocation& now) {
    return std::ranges::any_of(now.tasks, [&](const Task& task) {
        const std::vector<Crash> crashes = crashes_of(task);
        return !crashes.empty() && crashes.back().time > last_event_time(before, task.name);
    });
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
    bool has_crashed = has_died(alloc);
    bool has_recovered = true;
    for (const Task& task : alloc.tasks) {
        const std::vector<Crash> crashes = crashes_of(task);
        const bool is_down = task.state == Task::State::Pending && !task.is_paused;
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

LastInstanceJudge::LastInstanceJudge(
    RestartedJob job,
    std::string group,
    std::set<std::string> leaving,
    std::set<std::string> crashed
)
    : job_(std::move(job)),
      group_(std::move(group)),
      leaving_(std::move(leaving)),
      crashed_(std::move(crashed)) {
    NL_ASSERT(job_.groups.contains(group_) && !leaving_.empty());
}

Outcome LastInstanceJudge::judge(
    const Allocations& allocs, const Map<InstanceState>& states, Duration elapsed
) {
    const HealthRule& health = job_.groups.at(group_).health;
    const Allocation* last = nullptr;
    bool has_crashed = false;
    bool may_recover = false;
    bool are_all_dead = true;
    for (const Allocation& alloc : allocs) {
        const bool is_dead = alloc.group == group_ && is_dead_instance(job_, allocs, alloc);
        if (alloc.group != group_ || (!alloc.is_live() && !is_dead)) {
            continue;
        }
        const InstanceState state = states.at(alloc.id);
        if (leaving_.contains(alloc.id)) {
            last = state == InstanceState::Serving ? &alloc : last;
            continue;
        }
        if (state == InstanceState::Crashed) {
            crashed_.insert(instance_of(job_, alloc));
        }
        const bool is_on_trial = crashed_.contains(instance_of(job_, alloc));
        // Without checks, only time shows that it works again.
        const bool is_proven =
            !is_on_trial || health.has_checks || elapsed >= health.min_healthy_time;
        if (state == InstanceState::Serving && is_proven) {
            return succeeded();
        }
        if (is_on_trial) {
            const Allocation& first = first_seen_.try_emplace(alloc.id, alloc).first->second;
            has_crashed = true;
            may_recover |= !is_dead && !has_crashed_since(first, alloc);
            are_all_dead &= is_dead;
        }
    }
    if (last == nullptr || !has_crashed) {
        return succeeded();
    }
    if (may_recover && elapsed < health.deadline) {
        return waiting(fmt::format(
            "Waiting up to {} for a crashed instance of group \"{}\" to serve, before the last one "
            "that serves is stopped",
            to_string(health.deadline),
            group_
        ));
    }
    return failed(fmt::format(
        "Allocation \"{0}\" was not restarted, because it is the last of group \"{1}\" that "
        "serves, "
        "and the instances that had crashed do not. {2}: {3} job {4} {5}\nTo restart it anyway: "
        "{3} "
        "alloc restart {0}",
        last->short_id(),
        group_,
        are_all_dead ? "To replace them" : "To see why",
        job_.program,
        are_all_dead ? "eval -force-reschedule" : "status",
        job_.id
    ));
}

bool RestartJudge::awaits_checks(const std::string& group) const {
    const auto found = job_.groups.find(group);
    return found != job_.groups.end() && found->second.health.has_checks &&
           !found->second.runs_to_completion && !passed_.contains(group);
}

bool RestartJudge::needs_checks(const Allocation& alloc) const {
    return awaits_checks(alloc.group) && alloc.runs() && !is_paused(alloc);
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
        if (alloc.group != group || !alloc.is_live() || is_paused(alloc)) {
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
    Duration elapsed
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
    return elapsed < (has_begun ? kUnansweredRestartEndsWithin : kRestartNoticedWithin)
               ? waiting(awaited)
               : failed(awaited);
}

}  // namespace nl::outcome
