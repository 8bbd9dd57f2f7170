#pragma once
// The record that an instance stopped working with a restart that a user requested.

namespace nl::model {

/// A detail of one of a task's events. The instance worked until a user had it restarted or
/// replaced, and has not worked since. The node moves the detail on when it drops that event, and
/// removes it when the instance works again. A replaced allocation keeps it.
inline constexpr const char* kUnprovenRestartDetail = "unproven_restart";

}  // namespace nl::model
