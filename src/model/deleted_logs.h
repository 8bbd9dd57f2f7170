#pragma once
// How a node reports that it has deleted retained logs to free its disk.

namespace nl::model {

/// The name of a warning (node_problems.h), which the leader turns into a node event.
inline constexpr const char* kLogsDeletedProblem = "logs-deleted";
/// A part of the error for a request for such logs.
inline constexpr const char* kLogsDeletedPhrase = "its logs were deleted to free disk space";

}  // namespace nl::model
