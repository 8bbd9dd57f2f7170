#pragma once
// What `deploy` records in the jobs that it registers.

namespace nl::model {

/// The key of a task's `meta` with the time, in nanoseconds, of the last release that had to start
/// the task again although its definition was the same.
inline constexpr const char* kReleasedAtMeta = "deploy_released_at";

}  // namespace nl::model
