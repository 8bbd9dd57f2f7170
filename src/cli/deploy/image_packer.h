#pragma once
// Packs a directory into an image without a builder. Files are assigned to layers by name and the
// layers are reproducible, so a change uploads only a few of them.

#include "agent/images/image_client.h"
#include "cli/deploy/project_files.h"

#include <string>
#include <vector>

namespace nl::cli {

struct SentImage {
    agent::ManifestResponse manifest;
    /// A summary such as "Packed 12 files, 140 KiB; sent 61 KiB."
    std::string words;
};

/// Packs `entries` and uploads the image. If `runs` is set and all executables have the same
/// architecture, the image is marked with it. `known_layers` has the descriptors of layers that the
/// servers have, by the digests of their contents.
Result<SentImage> pack_and_send(
    const std::string& directory,
    const std::vector<ProjectEntry>& entries,
    bool runs,
    const std::string& name,
    const agent::ImageClient& client,
    const Value::Map& labels,
    const Value::Map& known_layers = {}
);

}  // namespace nl::cli
