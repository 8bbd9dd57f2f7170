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

}  // namespace nl::cli
