#pragma once
// What `job submit -here`, the nodes and the servers tell each other outside the job's fields.

#include <string_view>

namespace nl::model {

/// Begins the event of a task whose background processes were killed after it had succeeded.
inline constexpr std::string_view kKilledLeftoversMessage = "Killed what outlived the command: ";

/// The captured environment has the submitter's current group under this name. Nodes of earlier
/// releases would reject an unknown option of the driver, but they ignore a variable.
inline constexpr std::string_view kSubmitterGroupVariable = "NOMAD_SUBMITTER_GID";

}  // namespace nl::model
