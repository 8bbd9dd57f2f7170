#pragma once
// Files of a folder as an image without a builder. They are spread over layers by their names, and
// the same files give the same bytes, so that after a change few layers travel.

#include "agent/images/image_client.h"
#include "cli/deploy/folder_files.h"

#include <string>
#include <vector>

namespace nl::cli {

struct SentImage {
    agent::ShownManifest manifest;
    /// "Packed 12 files, 140 KiB; sent 61 KiB."
    std::string words;
};

/// `runs`: the image is for the architecture of the programs in it, if they agree.
Result<SentImage> pack_and_send(
    const std::string& folder,
    const std::vector<FolderEntry>& entries,
    bool runs,
    const std::string& name,
    const agent::ImageClient& client
);

}  // namespace nl::cli
