#pragma once
// Chooses the image that each tag of a generated job stands for, so that a tag that has moved makes
// a new version, and an older version still runs its own image.

#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::release {

/// The image that a node has under the name in question.
struct ImageCopy {
    std::string node_id{};
    std::string node{};
    std::string id{};
    /// "@sha256:..." if it came from the repository that the name refers to; otherwise empty.
    std::string digest{};
    std::vector<std::string> layers{};
    /// When it got the name, in nanoseconds since the Unix epoch.
    std::int64_t tagged_at{};
    /// The paths that it declares with VOLUME.
    std::vector<std::string> volumes{};
};

struct PinnedImage {
    /// The name for the task, with the digest if a registry has the image.
    std::string reference{};
    /// The image's ID if it has no digest.
    std::string id{};
    /// The names of the nodes that have such an image; empty if every node has or can pull it.
    std::vector<std::string> nodes{};
    /// The paths that the image declares with VOLUME; nothing if no node has the image now.
    std::optional<std::vector<std::string>> volumes{};
};

struct ImageFacts {
    /// The name in the job file.
    std::string name{};
    bool has_force_pull{};
    /// True if -image names it, and its tag is `latest`.
    bool is_given_as_latest{};
    /// The number of nodes that have answered, and the copies that they have.
    std::size_t node_count{};
    std::vector<ImageCopy> copies{};
    /// The pin in the registered job, and when that was submitted.
    std::optional<PinnedImage> registered{};
    std::int64_t registered_at{};
};

enum class Pull : unsigned char { Skipped, Optional, Required };

Pull plan_pull(const ImageFacts& facts);
PinnedImage pin_pulled_image(const std::string& name, const ImageCopy& pulled);

struct ImagePlan {
    /// Nothing if no node has the image, and the registered job has no pin for it.
    std::optional<PinnedImage> image{};
    /// If set, this node is to pull the reference. If it can, the image needs no certain nodes.
    std::optional<ImageCopy> registry_probe{};
};

/// Chooses among the nodes' copies, if no pull was planned or an optional one has failed.
ImagePlan plan_image(const ImageFacts& facts);

/// What the images of a project declare with VOLUME.
struct ImageVolumes {
    /// The paths of each service whose image is known.
    Map<std::vector<std::string>> declared{};
    /// Those at which the job mounts nothing so far, as SERVICE:PATH.
    std::vector<std::string> unmounted{};
};

/// Returns true for a path at which images keep data by convention. Elsewhere, a VOLUME often holds
/// code or caches, and a lasting volume would hide the next image's files.
bool is_data_directory(std::string_view path);

/// Returns the paths that get anonymous volumes. `recorded` and the result have SERVICE:PATH.
std::vector<std::string> plan_image_volumes(
    std::vector<std::string> recorded, const ImageVolumes& volumes
);

}  // namespace nl::release
