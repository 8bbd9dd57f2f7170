#pragma once
// The commands of the batch queue are also what users of an ordinary cluster type first. This file
// selects between the two, and implements the small forms for an agent.

#include "cli/context.h"

#include <optional>

namespace nl::cli {

/// Returns the command to run instead of `command`, if any. Every command line that works with a
/// batch queue still goes to the batch queue.
std::optional<Command> agent_form(
    const Registry& registry,
    const Command& command,
    const std::vector<std::string>& words,
    const Environment& environment
);

}  // namespace nl::cli
