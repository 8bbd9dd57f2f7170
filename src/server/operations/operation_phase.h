#pragma once
// The phases of moves, restores and removals. Records and the API have their names.

#include <optional>
#include <string_view>

namespace nl::server {

enum class OperationPhase : unsigned char {
    // A move.
    Starting,
    Copying,
    Copied,
    Verifying,
    Verified,
    Activating,
    Switched,
    // A restore.
    Checking,
    Preparing,
    Restoring,
    // A removal, which also goes through the phases of its moves or restores.
    Evacuating,
    Draining,
    RemovingVote,
    RotatingCa,
    Revoking,
};

struct PhaseTraits {
    OperationPhase phase;
    std::string_view name;
    /// The type of operation to which the phase belongs.
    std::string_view type;
    bool is_reversible;
    bool keeps_jobs_stopped;
};

const PhaseTraits& traits_of(OperationPhase phase);
std::optional<OperationPhase> parse_operation_phase(std::string_view name);

}  // namespace nl::server
