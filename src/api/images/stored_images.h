#pragma once
// The images that a cluster has: one variable for each manifest, which only servers write. Their
// layers are files (agent/images/). Which of them are still needed follows from the jobs. Pure.

#include "api/context.h"
#include "api/images/manifest.h"
#include "model/job/job.h"
#include "policy/keyring.h"
#include "state/commands/settings.h"

#include <set>
#include <string>
#include <vector>

namespace nl::api {

struct StoredImage {
    std::string namespace_;
    std::string digest;
    /// The manifest as it was pushed, and what it says.
    std::string text;
    Manifest manifest;
    /// Empty for files that any machine can use.
    std::vector<std::string> architectures;
    /// As ImageAnswer::store.
    std::string store;
    /// "NAME:TAG", and when it was given: of several images the last one has it.
    Map<WallTime> tags;
    /// Of the last push.
    WallTime pushed;
    Index index;
};

/// Whether the cluster has any.
bool has_stored_images(const state::Snapshot& state);
/// Errors: NotFound; Unavailable (this server cannot read its key).
Result<StoredImage> stored_image(
    const Context& context, std::string_view ns, std::string_view digest
);
/// Of one namespace; "" for all. Errors: Unavailable.
Result<std::vector<StoredImage>> stored_images(const Context& context, std::string_view ns = "");

/// Both are refused if the image has been written since `image.index`.
state::commands::VariableApply store_image_command(
    const StoredImage& image, const policy::RootKey& key, const Context& context
);
state::commands::VariableApply remove_image_command(const StoredImage& image);

/// "NAMESPACE/DIGEST": one text for an image or a layer.
std::string image_key(std::string_view ns, std::string_view digest);
/// Keys of the images that a stored version of a job or a live allocation names.
std::set<std::string> images_in_use(const state::Snapshot& state);
/// Those that are not in use, were pushed before `before`, and are in no index that stays.
std::vector<const StoredImage*> expired_images(
    const std::vector<StoredImage>& all, std::set<std::string> in_use, WallTime before
);

/// Holds each group to nodes of its images' architectures. Returns what is wrong with the images
/// that the job names; that one is not there only with `must_exist`.
std::vector<std::string> admit_images(model::Job& job, const Context& context, bool must_exist);

}  // namespace nl::api
