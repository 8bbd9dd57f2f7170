#pragma once
// Tells from the allocations' histories whether a job's trouble has to do with a variable's value.

#include "base/value.h"
#include "outcome/observations.h"

namespace nl::outcome {

struct ValueChange {
    /// For the commands in messages.
    std::string program{};
    std::string job{};
    /// The groups that have a template with change_mode "rollout".
    Map<HealthRule> groups{};
    /// How long the templates may hold a change back.
    Duration template_wait{};
    /// The variable's modify index.
    std::int64_t index{};
    /// Set if the command wrote nothing, because the variable got this value so long ago.
    std::optional<Duration> age{};
    /// True if a job that is down fails the command.
    bool is_strict{};
    /// True if the variable does not belong to this job.
    bool is_shared{};
    /// When the variable was written, on the servers' clock.
    WallTime written_at{};
    /// True if the job has changed since then.
    bool has_later_version{};
    /// True if no template or secret block of the job reads the items of the command.
    bool is_unread{};
    /// An item that a template reads, and that the variable lacks; empty if there is none.
    std::string missing_item{};
};

/// Returns true if the allocation is older than the write at `index`, has failed, and is to be
/// replaced after a delay.
bool waits_for_reschedule(const Allocation& alloc, std::int64_t index);

// The allocations belong to the groups of `change`.

/// Returns true if the allocation waited for the variable, started with this value, and has not
/// been found healthy since.
bool starts_with_value(const ValueChange& change, const Allocation& alloc);

/// Returns true if the value is known to have worked, for this allocation or for a later version.
bool has_worked_with_value(
    const ValueChange& change, const Allocations& allocs, const Allocation& alloc
);

/// For a group that is down, although no rollout has failed. It is also true if the allocations
/// that could tell have been collected.
bool may_have_begun_with_value(
    const ValueChange& change, const Allocations& allocs, const std::string& group
);

}  // namespace nl::outcome
