#pragma once
// An image from a Dockerfile: docker, podman or buildah builds it on this machine, and pushes it to
// a relay of this process, which sends the servers the layers that they lack.

#include "agent/images/image_client.h"
#include "cli/context.h"
#include "compose/import.h"

#include <string>

namespace nl::cli {

/// Paths of `build` are absolute. Tells its progress, and the last lines of a build that fails.
Result<agent::ShownManifest> build_and_send(
    const Context& context,
    const compose::Build& build,
    const std::string& name,
    const agent::ImageClient& client
);

}  // namespace nl::cli
