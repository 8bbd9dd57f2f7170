#pragma once
// How `job run-once` reaches the standard streams of a Docker task.

namespace nl::model {

/// The label of an interactive task whose standard input ends with the first session's.
inline constexpr const char* kInputOnceLabel = "nomad-lite.input_once";
/// An exec session with this command is connected to the standard input of the task itself.
inline constexpr const char* kTaskInputCommand = "nomad-lite:stdin";

/// The label of a task whose output is held for a session, from the container's start on. Docker's
/// log would replace the bytes that are not UTF-8.
inline constexpr const char* kHeldOutputLabel = "nomad-lite.held_output";
/// An exec session with this command receives that output.
inline constexpr const char* kTaskOutputCommand = "nomad-lite:output";

}  // namespace nl::model
