#pragma once
// Decides whether `job restart` has succeeded.

#include "base/value.h"
#include "outcome/observations.h"
#include "outcome/outcome.h"

#include <set>

namespace nl::outcome {

struct RestartedGroup {
    std::int64_t count{};
    bool runs_to_completion{};
    HealthRule health{};
    /// False if only tasks are restarted that the group can serve without.
    bool is_interrupted{true};
    /// True if no deployment needs its checks to pass, so an instance may fail them on purpose.
    bool may_have_standby{};
};

struct RestartedJob {
    /// For the commands in messages.
    std::string program{};
    std::string id{};
    std::int64_t version{};
    bool runs_on_every_node{};
    /// The selected groups.
    Map<RestartedGroup> groups{};
    /// The nodes that take no work, where a system job wants no new instance.
    std::set<std::string> ineligible_nodes{};
    /// True for the types "service" and "system".
    bool is_service{true};
    bool shows_full_ids{};

    std::string display_id(const Allocation& alloc) const {
        return shows_full_ids ? alloc.id : alloc.short_id();
    }
};

/// For each allocation whose checks were read, by ID: a check that does not pass, or "".
using CheckProblems = StringMap;

/// Fails if a wanted instance has failed, and nothing runs in its place.
Outcome judge_dead_instances(const RestartedJob& job, const Allocations& allocs);

/// Returns true for a failed allocation whose instance the job wants, and nothing replaces.
bool is_dead_instance(const RestartedJob& job, const Allocations& allocs, const Allocation& dead);

/// In the order in which a restart takes them.
enum class InstanceState : unsigned char { Crashed, Unhealthy, Serving, Unreachable };

/// An instance has crashed if it does not serve, and has died or has lately exited by itself. One
/// that only fails its checks may do so on purpose, as a standby does.
InstanceState state_of_instance(
    const RestartedGroup& group, const Allocation& alloc, const CheckProblems& checks, WallTime now
);

/// Names the instance that an allocation and its replacements have in common.
std::string instance_of(const RestartedJob& job, const Allocation& alloc);

/// Returns true if the instance of `alloc` worked until a user had it restarted or replaced, and
/// has not worked since, also in the allocations that have replaced it.
bool awaits_proof_of_restart(
    const RestartedJob& job, const Allocations& allocs, const Allocation& alloc
);

/// Judges `latest`, which is the allocation that `job restart -reschedule` has stopped or the last
/// of its replacements. `is_successor` tells which, and `is_scheduling` whether the job has an
/// unfinished evaluation. `time_left` is how long a failed start may still be retried.
Outcome judge_replacement(
    const Allocation& latest, bool is_successor, bool is_scheduling, Duration time_left
);

/// Compares the job's allocations from before and after a restart. Returns a sentence if an
/// instance now runs another version, or else "".
std::string describe_changed_version(
    const RestartedJob& job, const Allocations& before, const Allocations& after
);

/// Gives the final result, after the last batch. Each group needs one instance that passes its
/// checks.
class RestartJudge {
public:
    explicit RestartJudge(RestartedJob job) : job_(std::move(job)) {}

    /// Returns true if the allocation's checks matter. Reading them costs a request, so the caller
    /// may skip the rest of a group after one that passes.
    bool needs_checks(const Allocation& alloc) const;
    /// `elapsed` is the time since the first call. While it waits, the reason says for what.
    Outcome judge(const Allocations& allocs, const CheckProblems& checks, Duration elapsed);

private:
    bool awaits_checks(const std::string& group) const;
    Outcome judge_group(
        const std::string& group,
        const Allocations& allocs,
        const CheckProblems& checks,
        Duration elapsed
    );

    RestartedJob job_;
    /// Earlier crashes do not count, because the restart of another group may have caused them.
    Map<Allocation> first_seen_;
    std::set<std::string> passed_;
};

/// Judges the restart of one allocation in its node's place, if the response was lost. `elapsed` is
/// the time since then, and `check_problem` covers the checks that passed before.
Outcome judge_unanswered_restart(
    const Allocation& before,
    const Allocation& now,
    const std::string& check_problem,
    Duration elapsed,
    Duration deadline = HealthRule{}.deadline
);

}  // namespace nl::outcome
