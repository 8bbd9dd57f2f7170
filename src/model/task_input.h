#pragma once
// How `job run-once -i` reaches the standard input of a Docker task.

namespace nl::model {

/// The label of an interactive task whose standard input ends with the first session's.
inline constexpr const char* kInputOnceLabel = "nomad-lite.input_once";
/// An exec session with this command is connected to the standard input of the task itself.
inline constexpr const char* kTaskInputCommand = "nomad-lite:stdin";

}  // namespace nl::model
