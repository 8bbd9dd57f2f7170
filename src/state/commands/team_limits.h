#pragma once
// The command that sets the limits of a team's members.

#include "model/runs/team_settings.h"
#include "state/command.h"

#include <optional>
#include <string>

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Changes the limits that are given. "" and zero remove a limit. Errors: InvalidArgument if the
/// quota does not exist.
struct TeamLimitsSet {
    static constexpr CommandType kType = CommandType::TeamLimitsSet;
    std::optional<std::string> quota{};
    std::optional<Duration> max_run_time{};
    /// Replaces all settings.
    Box<model::TeamSettings> settings{};
    NL_FIELDS(TeamLimitsSet, (1, quota), (2, max_run_time), (3, settings))
};

Result<void> apply(Applying& a, const TeamLimitsSet& command);

}  // namespace nl::state::commands
