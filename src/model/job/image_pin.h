#pragma once
// How a task names one exact image without a digest.

namespace nl::model {

/// Set by `deploy`: the ID of the image that the task's tag named, if no registry has a digest.
inline constexpr const char* kImageIdLabel = "nomad-lite.image_id";

}  // namespace nl::model
