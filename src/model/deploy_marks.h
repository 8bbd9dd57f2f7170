#pragma once
// What `deploy` records in the jobs that it registers.

namespace nl::model {

/// The key of a task's `meta` with the time, in nanoseconds, of the last release that had to start
/// the task again although its definition was the same.
inline constexpr const char* kReleasedAtMeta = "deploy_released_at";

/// The label of a Docker task with the ID of the image that its tag stood for when it was deployed.
inline constexpr const char* kImageIdLabel = "nomad-lite.image_id";

}  // namespace nl::model
