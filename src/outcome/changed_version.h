#pragma once
// Tells the user if the replacements of `job restart` run another version than their predecessors.

#include "outcome/observations.h"

namespace nl::outcome {

struct RestartedJob {
    /// For the commands in messages.
    std::string program{};
    std::string id{};
    std::int64_t version{};
    bool runs_on_every_node{};
};

/// Compares the job's allocations from before and after a restart. Returns a sentence if an
/// instance now runs another version, or else "".
std::string describe_changed_version(
    const RestartedJob& job, const Allocations& before, const Allocations& after
);

}  // namespace nl::outcome
