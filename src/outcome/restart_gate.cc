#include "outcome/restart_gate.h"

#include "outcome/task_failures.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace nl::outcome {
namespace {

/// An instance that hangs has passed its checks at some time.
bool has_never_served(const Allocation& alloc) {
    return !alloc.is_healthy.value_or(false) && !alloc.has_unproven_restart;
}

bool replaces_standby(const Allocations& allocs, const Allocation& alloc) {
    const Allocation* previous = nullptr;
    for (const Allocation& other : allocs) {
        const bool is_later = previous == nullptr || other.create_index > previous->create_index;
        if (other.name == alloc.name && other.create_index < alloc.create_index && is_later) {
            previous = &other;
        }
    }
    return previous != nullptr && previous->status == Allocation::Status::Complete &&
           has_never_served(*previous);
}

/// Returns true if a former standby serves, so the instance that served before now stands by.
bool has_standby_taken_over(
    const Allocations& allocs, const std::string& group, const RestartGate::ReadState& read_state
) {
    return std::ranges::any_of(allocs, [&](const Allocation& alloc) {
        return alloc.group == group && alloc.is_live() && replaces_standby(allocs, alloc) &&
               read_state(alloc) == InstanceState::Serving;
    });
}

WallTime latest_start(const Allocation& alloc) {
    WallTime out;
    for (const Task& task : alloc.tasks) {
        out = task.state == Task::State::Running ? std::max(out, task.started_at) : out;
    }
    return out;
}

}  // namespace

bool RestartGate::protects(const Allocation& alloc) const {
    const auto group = job_.groups.find(alloc.group);
    return group != job_.groups.end() && !group->second.runs_to_completion &&
           group->second.is_interrupted;
}

bool RestartGate::is_instance(const Allocations& allocs, const Allocation& alloc) const {
    const bool may_run =
        alloc.is_live() || (alloc.is_wanted && alloc.status == Allocation::Status::Unknown);
    return protects(alloc) && !alloc.has_successor && !alloc.is_paused() &&
           (may_run || is_dead_instance(job_, allocs, alloc));
}

void RestartGate::add(const Allocation& alloc, InstanceState state, bool is_unproven) {
    const bool is_broken = state == InstanceState::Crashed || state == InstanceState::Unhealthy;
    instances_[instance_of(job_, alloc)] = {
        .first_id = alloc.id,
        .is_suspect = is_broken && is_unproven,
        .was_broken = is_broken,
        .is_on_trial = is_broken && is_unproven
    };
}

void RestartGate::note_restart(const Allocations& batch, const std::set<std::string>& serving_ids) {
    before_restart_.clear();
    first_seen_.clear();
    const std::set<std::string> tried_before = tried_groups_;
    for (const Allocation& alloc : batch) {
        Instance& instance = instances_[instance_of(job_, alloc)];
        instance.is_restarted = true;
        instance.is_suspect = instance.is_suspect || serving_ids.contains(alloc.id);
        instance.is_given_up = false;
        instance.serving_since.reset();
        if (instance.is_suspect) {
            instance.is_on_trial = instance.is_on_trial || !tried_before.contains(alloc.group);
            tried_groups_.insert(alloc.group);
        }
        before_restart_.emplace(instance_of(job_, alloc), alloc);
    }
}

void RestartGate::note_node_result(const Allocation& alloc, bool has_succeeded) {
    Instance& instance = instances_[instance_of(job_, alloc)];
    instance.is_given_up = !has_succeeded;
    // The node waits only for the checks that passed before.
    if (has_succeeded && !instance.was_broken) {
        instance.serving_since = now_;
        instance.started_at = {};
    }
}

void RestartGate::accept_failure(const Allocation& alloc) {
    Instance& instance = instances_[instance_of(job_, alloc)];
    instance.is_suspect = instance.is_on_trial = false;
    instance.was_broken = true;
}

bool RestartGate::may_stand_by(const Allocation& alloc, InstanceState state) const {
    return job_.groups.at(alloc.group).may_have_standby && state == InstanceState::Unhealthy &&
           alloc.runs() && !alloc.is_healthy.value_or(false);
}

bool RestartGate::is_proven(Instance& instance, const Allocation& alloc, Duration elapsed) const {
    const HealthRule& health = job_.groups.at(alloc.group).health;
    const WallTime earlier_start = std::exchange(instance.started_at, latest_start(alloc));
    const auto before = before_restart_.find(instance_of(job_, alloc));
    const bool has_started_again =
        earlier_start.is_zero()
            ? before != before_restart_.end() && !crash_since_restart(before->second, alloc).empty()
            : earlier_start != instance.started_at;
    if (!instance.serving_since || has_started_again) {
        instance.serving_since = now_;
    }
    // Without checks, only time shows that it works again.
    if (instance.was_broken && !health.has_checks) {
        return elapsed >= health.min_healthy_time;
    }
    return !instance.is_on_trial || !awaits_min_healthy_time_ ||
           now_ - instance.serving_since.value_or(now_) >= health.min_healthy_time;
}

RestartGate::Recovery RestartGate::recovery_of(
    const Allocation& alloc, InstanceState state, Duration elapsed
) {
    const HealthRule& health = job_.groups.at(alloc.group).health;
    Instance& instance = instances_[instance_of(job_, alloc)];
    const bool serves = state == InstanceState::Serving;
    if (serves && is_proven(instance, alloc, elapsed)) {
        instance.has_recovered = instance.is_restarted;
        instance.is_suspect = instance.was_broken = instance.is_on_trial = false;
        return Recovery::Serves;
    }
    if (!serves) {
        instance.was_broken = true;
        instance.serving_since.reset();
    }
    if (state == InstanceState::Unreachable) {
        return Recovery::Failed;
    }
    if (!alloc.is_live()) {
        return Recovery::Dead;
    }
    bool has_crashed =
        has_crashed_since(first_seen_.try_emplace(alloc.id, alloc).first->second, alloc);
    if (const auto before = before_restart_.find(instance_of(job_, alloc));
        before != before_restart_.end()) {
        has_crashed |= before->second.id == alloc.id
                           ? !crash_since_restart(before->second, alloc).empty()
                           : has_failed_after_start(alloc);
    }
    const bool only_hangs = state == InstanceState::Unhealthy && alloc.runs() &&
                            alloc.id == instance.first_id && !instance.is_restarted;
    const bool is_overdue = serves ? elapsed >= health.deadline + health.min_healthy_time
                                   : elapsed >= health.deadline || instance.is_given_up;
    return has_crashed || only_hangs || is_overdue ? Recovery::Failed : Recovery::Pending;
}

std::string RestartGate::advice_for(Recovery recovery) const {
    return recovery == Recovery::Dead
               ? fmt::format(
                     "To replace what has failed: {} job eval -force-reschedule {}",
                     job_.program,
                     job_.id
                 )
               : fmt::format("To see why: {} job status {}", job_.program, job_.id);
}

GateOutcome RestartGate::judge(
    const std::set<std::string>& leaving,
    const Allocations& allocs,
    const ReadState& read_state,
    Duration elapsed
) {
    Map<const Allocation*> serving;
    for (const Allocation& alloc : allocs) {
        if (leaving.contains(alloc.id) && protects(alloc) && !serving.contains(alloc.group) &&
            read_state(alloc) == InstanceState::Serving) {
            serving[alloc.group] = &alloc;
        }
    }
    for (const auto& [group, next] : serving) {
        GateOutcome out{judge_suspects(group, leaving, allocs, read_state, elapsed), group};
        if (out.outcome.has_failed()) {
            out.outcome.reason += fmt::format(
                "\nThe instances that serve were not restarted, because the same could happen to "
                "them. To restart the next one anyway: {} alloc restart {}",
                job_.program,
                job_.display_id(*next)
            );
        } else if (!out.outcome.is_waiting()) {
            out = {judge_last_instance(*next, leaving, allocs, read_state, elapsed), group, true};
        }
        NL_ASSERT(!out.outcome.is_waiting() || !out.outcome.reason.empty());
        if (out.outcome.state != Outcome::State::Succeeded) {
            return out;
        }
    }
    return {succeeded()};
}

Outcome RestartGate::judge_restarted(
    const Allocations& allocs, const ReadState& read_state, Duration elapsed
) {
    // Nothing more is going to stop, so more time would protect no instance.
    for (const Allocation& alloc : allocs) {
        if (protects(alloc)) {
            Instance& instance = instances_[instance_of(job_, alloc)];
            instance.is_on_trial = false;
            instance.is_suspect &= job_.groups.at(alloc.group).health.has_checks;
        }
    }
    Outcome out = succeeded();
    for (const auto& entry : job_.groups) {
        Outcome own = judge_suspects(entry.first, {}, allocs, read_state, elapsed);
        if (own.has_failed() || (own.is_waiting() && out.state == Outcome::State::Succeeded)) {
            out = std::move(own);
        }
    }
    return out;
}

Outcome RestartGate::judge_suspects(
    const std::string& group,
    const std::set<std::string>& leaving,
    const Allocations& allocs,
    const ReadState& read_state,
    Duration elapsed
) {
    Outcome out = succeeded();
    for (const Allocation& alloc : allocs) {
        if (alloc.group != group || leaving.contains(alloc.id) || !is_instance(allocs, alloc)) {
            continue;
        }
        Instance& instance = instances_[instance_of(job_, alloc)];
        if (instance.has_recovered && !leaving.empty() && !alloc.runs()) {
            instance.is_suspect = true;
        }
        const bool has_handed_over = instance.is_suspect &&
                                     may_stand_by(alloc, read_state(alloc)) &&
                                     has_standby_taken_over(allocs, alloc.group, read_state);
        if (!instance.is_suspect || has_handed_over) {
            continue;
        }
        const Recovery recovery = recovery_of(alloc, read_state(alloc), elapsed);
        if (recovery < Recovery::Pending) {
            return failed(fmt::format(
                "Allocation \"{}\" of group \"{}\" does not serve, and its instance did until a "
                "restart. {}",
                job_.display_id(alloc),
                alloc.group,
                advice_for(recovery)
            ));
        }
        if (recovery == Recovery::Pending && !out.is_waiting()) {
            const HealthRule& health = job_.groups.at(group).health;
            const bool serves = read_state(alloc) == InstanceState::Serving;
            out = waiting(
                serves ? fmt::format(
                             "Waiting until allocation \"{}\" has stayed healthy for {}",
                             job_.display_id(alloc),
                             to_string(health.min_healthy_time)
                         )
                       : fmt::format(
                             "Waiting up to {} for allocation \"{}\" to serve after its restart",
                             to_string(health.deadline),
                             job_.display_id(alloc)
                         )
            );
        }
    }
    return out;
}

Outcome RestartGate::judge_last_instance(
    const Allocation& last,
    const std::set<std::string>& leaving,
    const Allocations& allocs,
    const ReadState& read_state,
    Duration elapsed
) {
    const RestartedGroup& group = job_.groups.at(last.group);
    std::optional<Recovery> best;
    for (const Allocation& alloc : allocs) {
        if (alloc.group != last.group || leaving.contains(alloc.id) ||
            !is_instance(allocs, alloc)) {
            continue;
        }
        const InstanceState state = read_state(alloc);
        const Recovery recovery =
            may_stand_by(alloc, state) ? Recovery::Serves : recovery_of(alloc, state, elapsed);
        if (recovery == Recovery::Serves) {
            return succeeded();
        }
        best = std::max(best.value_or(recovery), recovery);
    }
    if (!best) {
        return succeeded();
    }
    if (best == Recovery::Pending) {
        return waiting(fmt::format(
            "Waiting up to {} for another instance of group \"{}\" to serve, before the last one "
            "that serves is stopped",
            to_string(group.health.deadline),
            last.group
        ));
    }
    return failed(fmt::format(
        "Allocation \"{0}\" was not restarted, because it is the last of group \"{1}\" that "
        "serves. "
        "{2}\nTo restart it anyway: {3} alloc restart {0}",
        job_.display_id(last),
        last.group,
        advice_for(*best),
        job_.program
    ));
}

}  // namespace nl::outcome
