#pragma once
// The mounts that a team's node has lost, or whose file server does not respond. The node reports
// all of them, because only the servers know which directories the team has declared.

#include "model/node_problems.h"
#include "model/runs/team_settings.h"

#include <optional>

namespace nl::model {

/// Each of these attributes has mount points, separated by commas.
inline constexpr const char* kLostMountsAttribute = "unique.mounts.lost";
inline constexpr const char* kDeadMountsAttribute = "unique.mounts.unresponsive";
/// Those of both lists that have kept an item from starting.
inline constexpr const char* kNeededMountsAttribute = "unique.mounts.needed";
/// The value of kAcceptedMountLossKey that makes the node forget the lost ones.
inline constexpr const char* kMountRevisionAttribute = "unique.mounts.revision";
/// A key of the node's meta.
inline constexpr const char* kAcceptedMountLossKey = "accepted_mount_loss";
inline constexpr const char* kMountsProblem = "mounts";

/// Returns the problem of the mounts that an item has needed, or that overlap a declared path.
std::optional<NodeProblem> mount_problem(
    std::string_view node_id, const StringMap& attributes, const TeamSettings* settings
);

/// Returns true if a mount that overlaps a declared path is lost or does not respond.
bool has_faulty_declared_mount(const StringMap& attributes, const TeamSettings& settings);

/// Returns true if a mount that does not respond has kept an item from starting.
inline bool waits_for_file_server(const StringMap& attributes) {
    return attributes.contains(kDeadMountsAttribute) && attributes.contains(kNeededMountsAttribute);
}

}  // namespace nl::model
