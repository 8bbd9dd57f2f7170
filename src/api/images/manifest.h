#pragma once
// Names of images that lie on the servers, and what their manifests say. Pure.
// Sources: OCI image and distribution specifications 1.1.

#include "api/images/image_call.h"
#include "base/error.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// What the name of such an image begins with in a job.
inline constexpr std::string_view kImageHost = "images.nomad/";
/// What the source of an artifact begins with that is the files of such an image.
inline constexpr std::string_view kImageSource = "image::";
inline constexpr std::string_view kDigestPrefix = "sha256:";
inline constexpr std::string_view kOciManifest = "application/vnd.oci.image.manifest.v1+json";
inline constexpr std::size_t kManifestBytesMax = 128 << 10;

bool is_digest(std::string_view text);
std::string digest_of(BytesView content);
/// Of a repository, as docker takes it: "shop", "blog/web".
bool is_image_name(std::string_view text);
bool is_image_tag(std::string_view text);

struct ImageRef {
    std::string namespace_;
    std::string name;
    std::string digest;
    /// "images.nomad/NAMESPACE/NAME@sha256:..."
    std::string str() const;
};
/// Errors: InvalidArgument.
Result<ImageRef> parse_image_ref(std::string_view text);

/// A namespace as the first part of a repository's name. One that docker would refuse there, for
/// its capitals, is "x." and its bytes in hexadecimal.
std::string namespace_to_repository(std::string_view ns);
std::string repository_to_namespace(std::string_view part);

struct Manifest {
    std::string media_type;
    /// Of one image: its configuration, then its layers from the lowest on.
    std::vector<ImageLayer> layers;
    /// Of an index: digests of its manifests, and the architectures that they are for.
    std::vector<std::string> manifests;
    std::vector<std::string> architectures;
};
/// Errors: InvalidArgument, TooLarge.
Result<Manifest> parse_manifest(std::string_view text);

}  // namespace nl::api
