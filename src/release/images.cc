#include "release/images.h"

#include "base/strings.h"
#include "detect/generated_file.h"

#include <algorithm>

namespace nl::release {
namespace {

/// Returns null if no node has the image.
const ImageCopy* newest_copy(const ImageFacts& facts) {
    const auto found = std::ranges::max_element(facts.copies, {}, &ImageCopy::tagged_at);
    return found == facts.copies.end() ? nullptr : &*found;
}

/// Images that each node has built for itself differ, so a copy counts as outdated only if the tag
/// has moved on another node since the last deployment, and not on this one.
bool is_outdated_copy(const ImageFacts& facts, const ImageCopy& chosen, const ImageCopy& copy) {
    if (!facts.registered || copy.tagged_at > facts.registered_at) {
        return false;
    }
    const std::vector<std::string>& nodes = facts.registered->nodes;
    return facts.registered->id != chosen.id ||
           (!nodes.empty() && std::ranges::count(nodes, copy.node) == 0);
}

PinnedImage pin_copy(const ImageFacts& facts, const ImageCopy& chosen) {
    PinnedImage out{.reference = facts.name, .volumes = chosen.volumes};
    bool was_copied = false;
    for (const ImageCopy& copy : facts.copies) {
        const bool is_same = copy.layers == chosen.layers;
        if (is_same || !is_outdated_copy(facts, chosen, copy)) {
            out.nodes.push_back(copy.node);
        }
        was_copied = was_copied || (is_same && copy.digest.empty());
    }
    // An image that was loaded on each node may be in no registry that they can reach.
    const bool is_pullable = facts.name.contains('@') || (!chosen.digest.empty() && !was_copied);
    if (is_pullable || out.nodes.size() == facts.node_count) {
        out.nodes.clear();
    }
    std::ranges::sort(out.nodes);
    if (!is_pullable) {
        out.id = chosen.id;
    } else if (!facts.name.contains('@')) {
        out.reference += chosen.digest;
    }
    return out;
}

}  // namespace

Pull plan_pull(const ImageFacts& facts) {
    if (facts.node_count == 0) {
        return Pull::Skipped;
    }
    const ImageCopy* newest = newest_copy(facts);
    if (facts.has_force_pull || (newest == nullptr && !facts.registered)) {
        return Pull::Required;
    }
    // Like `docker compose up`, this does not look for a newer image of a service.
    const bool follows_registry =
        facts.is_given_as_latest && (newest == nullptr || !newest->digest.empty());
    return follows_registry ? Pull::Optional : Pull::Skipped;
}

PinnedImage pin_pulled_image(const std::string& name, const ImageCopy& pulled) {
    return pin_copy({.name = name}, pulled);
}

ImagePlan plan_image(const ImageFacts& facts) {
    const ImageCopy* newest = newest_copy(facts);
    if (newest == nullptr) {
        return {.image = facts.registered};
    }
    PinnedImage image = pin_copy(facts, *newest);
    const bool runs_anywhere = facts.registered && facts.registered->reference == image.reference &&
                               facts.registered->nodes.empty();
    // The containerd image store gives every image a digest, which is its ID.
    if (runs_anywhere || image.reference != facts.name + "@" + newest->id) {
        return {.image = std::move(image)};
    }
    std::vector<ImageCopy> holders = facts.copies;
    std::erase_if(holders, [&](const ImageCopy& copy) { return copy.id != newest->id; });
    if (holders.size() == facts.node_count) {
        return {.image = std::move(image)};
    }
    for (const ImageCopy& holder : holders) {
        image.nodes.push_back(holder.node);
    }
    std::ranges::sort(image.nodes);
    return {.image = std::move(image), .registry_probe = holders.back()};
}

bool is_data_directory(std::string_view path) {
    const std::string clean = strings::clean_path(path) + "/";
    return clean.starts_with("/var/lib/") || clean.starts_with("/var/opt/") ||
           clean.starts_with("/bitnami/") || clean.starts_with("/data/") ||
           clean.ends_with("data/");
}

std::vector<std::string> plan_image_volumes(
    std::vector<std::string> recorded, const ImageVolumes& volumes
) {
    detect::append_missing(recorded, volumes.unmounted);
    std::erase_if(recorded, [&](const std::string& entry) {
        const std::size_t colon = entry.find(':');
        const auto known = volumes.declared.find(entry.substr(0, colon));
        return known != volumes.declared.end() &&
               std::ranges::count(known->second, entry.substr(colon + 1)) == 0;
    });
    return recorded;
}

}  // namespace nl::release
