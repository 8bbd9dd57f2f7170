#pragma once
// What `deploy` records in the jobs that it registers.

#include <string_view>

namespace nl::model {

/// The prefix with which a job refers to an image stored on the servers.
inline constexpr std::string_view kImageHost = "images.nomad/";

/// The key of a task's `meta` with the time, in nanoseconds, of the last release that had to start
/// the task again although its definition was the same.
inline constexpr const char* kReleasedAtMeta = "deploy_released_at";

/// The key of a task's `meta` that changes with the values that `deploy` imports for it. It has an
/// index, and the names of the replaced items.
inline constexpr const char* kValuesMeta = "deploy_values";

/// The label of a Docker task with the ID of the image that its tag stood for when it was deployed.
inline constexpr const char* kImageIdLabel = "nomad-lite.image_id";

}  // namespace nl::model
