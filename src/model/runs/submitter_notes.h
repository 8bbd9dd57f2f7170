#pragma once
// What `job submit -here`, the nodes and the servers tell each other outside the job's fields.

#include <string_view>

namespace nl::model {

/// Begins the event of a task whose background processes were killed after it had succeeded.
inline constexpr std::string_view kKilledLeftoversMessage = "Killed what outlived the command: ";

/// The captured environment has the submitter's current group under this name. Nodes of earlier
/// releases would reject an unknown option of the driver, but they ignore a variable.
inline constexpr std::string_view kSubmitterGroupVariable = "NOMAD_SUBMITTER_GID";

/// The captured environment has the copy of a submitted script under this name.
inline constexpr std::string_view kSubmittedScriptVariable = "NOMAD_SUBMITTED_SCRIPT";

/// The detail of an item's Terminated event that has the size of that attempt's standard output.
inline constexpr const char* kStdoutBytesDetail = "stdout_bytes";

/// The name that a process gives itself to get the signals for an item's steps.
inline constexpr const char* kStepProcessName = "srun";

/// Executing this in an item that waits for a session gives the item that session's streams.
/// With an argument, it only tells an item that outlasts its session that its client still waits.
inline constexpr const char* kAttachCommand = "nomad-lite-attach";

}  // namespace nl::model
