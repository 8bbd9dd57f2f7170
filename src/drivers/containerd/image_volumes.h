#pragma once
// Fills a new volume with the image's files at its mount point, as Docker does. It reads the
// image's layers where they lie, without mounting them. Blocks.

#include "base/error.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// Copies the directory `path` of an image into the directory `volume`, with owners, modes, times
/// and symlinks. `layers` are as snapshot_folders() returns them. Copies nothing if the image has
/// no such directory. Errors: TooLarge, and those of the file system.
Result<void> copy_from_image(
    const std::vector<std::string>& layers, const std::string& path, const std::string& volume
);

}  // namespace nl::drivers
