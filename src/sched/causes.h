#pragma once
// Why an allocation comes about, and which of the job's rules are asked before it does. One table
// for every way there is, so that none goes around a rule. The group's count, the step of a
// workflow and what a finished batch allocation has done already are asked of all of them.

#include <array>
#include <cstddef>

namespace nl::sched {

enum class Cause : unsigned char {
    /// The group has fewer than it wants: the first ones, more of them, in place of what was
    /// preempted. Of a system job: a node that was there when it began.
    Missing,
    /// A node that came, or came back, since a system job began.
    NewNode,
    /// A new version, and its canaries.
    Update,
    /// Its node is drained, it is moved to a better one, or somebody wants it elsewhere.
    Moved,
    /// Somebody wants another attempt now.
    Forced,
    Failed,
    /// Its node is out of sight: it may run on there, and come back.
    OutOfSight,
    /// Its node is down, or was out of sight for longer than the group waits.
    Lost,
};

struct Rules {
    Cause cause;
    /// The `reschedule` block: attempts in its interval, and the delay before each.
    bool reschedule;
    /// `replace` of the `disconnect` block: whether another may run while it may still run itself.
    bool replace;
    /// Whether a run of a sysbatch job still goes on somewhere.
    bool goes_on;
    /// Whether a periodic sysbatch job was not launched again since.
    bool newest;
};

inline constexpr std::array<Rules, 8> kRules{{
    {Cause::Missing, false, false, false, false},
    {Cause::NewNode, false, false, true, true},
    {Cause::Update, false, true, false, false},
    {Cause::Moved, false, false, false, false},
    {Cause::Forced, false, false, false, false},
    {Cause::Failed, true, false, false, false},
    {Cause::OutOfSight, true, true, false, false},
    {Cause::Lost, false, true, false, true},
}};

constexpr const Rules& rules_of(Cause cause) {
    return kRules[static_cast<std::size_t>(cause)];
}

static_assert([] {
    for (std::size_t i = 0; i < kRules.size(); ++i) {
        if (kRules[i].cause != static_cast<Cause>(i)) {
            return false;
        }
    }
    return true;
}());

}  // namespace nl::sched
