#pragma once
// Builds an image locally with docker, podman or buildah. The builder pushes to a relay in this
// process, which uploads only the layers that the servers lack.

#include "agent/images/image_client.h"
#include "cli/context.h"
#include "compose/import.h"

#include <string>

namespace nl::cli {

/// Builds and uploads an image, printing progress and, on failure, the end of the build log. The
/// paths in `build` must be absolute.
Result<agent::ManifestResponse> build_and_send(
    const Context& context,
    const compose::Build& build,
    const std::string& name,
    const agent::ImageClient& client
);
/// Uploads an image that the local engine already has.
Result<agent::ManifestResponse> send_local_image(
    const Context& context,
    const std::string& image,
    const std::string& name,
    const agent::ImageClient& client
);

}  // namespace nl::cli
