#pragma once
// Resolves the tags of a generated job's images, so that a tag that has moved makes a new version,
// and an older version still runs its own image.

#include "cli/context.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

struct ResolvedImage {
    /// The name for the task, with the digest if a registry has the image.
    std::string reference{};
    /// The image's ID if it has no digest.
    std::string id{};
    /// The names of the nodes that have such an image; empty if every node has or can pull it.
    std::vector<std::string> nodes{};
    /// The paths that the image declares with VOLUME; nothing if no node has the image now.
    std::optional<std::vector<std::string>> volumes{};
};

/// Looks up the images of the job's docker tasks on the nodes, and pulls those that none has.
/// `registered` is the job that runs now, or null. The result is keyed by the names in `job`, and
/// lacks the images about which no node can be asked.
Result<Map<ResolvedImage>> resolve_images(
    const Context& context, Api& api, const std::string& id, Doc job, Doc registered
);
void pin_images(Value& job, const Map<ResolvedImage>& images);

}  // namespace nl::cli
