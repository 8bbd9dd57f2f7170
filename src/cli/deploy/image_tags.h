#pragma once
// Asks the nodes about the images of a generated job, pulls what release/images.h plans, and writes
// the resulting pins into the job.

#include "cli/context.h"
#include "release/images.h"

#include <string>

namespace nl::cli {

using ImagePins = Map<release::PinnedImage>;

/// Looks up the images of the job's docker tasks on the nodes, and pulls those that none has.
/// `registered` is the job that runs now, or null. The result is keyed by the names in `job`, and
/// lacks the images about which no node can be asked.
Result<ImagePins> resolve_images(
    const Context& context, Api& api, const std::string& id, Doc job, Doc registered
);
void pin_images(Value& job, const ImagePins& images);
/// Gives the task `to` the image of the task `from`, with its pin.
void copy_image_pin(Doc from, Value& to);

/// Fails if a revert from the job's `current` version to `target` needs a pinned image that the
/// nodes no longer have and cannot pull. A node that cannot be asked may have it.
Result<void> check_pinned_images_exist(const Context& context, Api& api, Doc target, Doc current);
/// Does the same before more instances of a job's `version` start: those of `group`, or of all
/// groups if that is empty.
Result<void> check_released_images_exist(
    const Context& context, Api& api, Doc version, const std::string& group
);

}  // namespace nl::cli
