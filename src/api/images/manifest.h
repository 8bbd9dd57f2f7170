#pragma once
// Parses the names and manifests of images stored on the servers. Sources: OCI image and
// distribution specifications 1.1.

#include "api/image_call.h"
#include "base/error.h"
#include "model/deploy_marks.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// The prefix of an artifact source that refers to the files of a stored image.
inline constexpr std::string_view kImageSource = "image::";
inline constexpr std::string_view kDigestPrefix = "sha256:";
inline constexpr std::string_view kOciManifest = "application/vnd.oci.image.manifest.v1+json";
inline constexpr std::size_t kManifestBytesMax = 128 << 10;

bool is_digest(std::string_view text);
std::string digest_of(BytesView content);
/// Returns true for a valid Docker repository name, such as "shop" or "blog/web".
bool is_image_name(std::string_view text);
bool is_image_tag(std::string_view text);

struct ImageRef {
    std::string namespace_;
    std::string name;
    std::string digest;
    /// Formats the image reference as "images.nomad/NAMESPACE/NAME@sha256:...".
    std::string str() const;
};
/// Parses the format of ImageRef::str(). Errors: InvalidArgument.
Result<ImageRef> parse_image_ref(std::string_view text);

/// Encodes a namespace as the first component of a repository name. A name that Docker would
/// reject, such as one with capitals, becomes "x." followed by its bytes in hexadecimal.
std::string namespace_to_repository(std::string_view ns);
std::string repository_to_namespace(std::string_view part);

struct Manifest {
    std::string media_type;
    /// For an image manifest: the configuration, then the layers from the base upward.
    std::vector<ImageLayer> layers;
    /// For an index: the digests of its manifests, and their architectures.
    std::vector<std::string> manifests;
    std::vector<std::string> architectures;
};
/// Parses an image manifest or index. Errors: InvalidArgument, TooLarge.
Result<Manifest> parse_manifest(std::string_view text);

}  // namespace nl::api
