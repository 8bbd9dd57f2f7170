#pragma once
// What routes ask of a server's files of images (agent/images/image_host.h), and servers of each
// other. A "layer" is here every file that a manifest names, the image's configuration too.

#include "base/bytes.h"
#include "base/fields.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::api {

/// Layers travel in pieces of at most this size.
inline constexpr std::int64_t kImagePieceBytes = 4 << 20;

struct ImageLayer {
    /// "sha256:" and 64 hexadecimal digits.
    std::string digest{};
    std::int64_t size{};
    NL_FIELDS(ImageLayer, (1, digest), (2, size))
};

enum class ImageOp : unsigned char {
    /// `size` bytes of a layer from `offset` on, and its whole size. Errors: NotFound.
    Read = 0,
    /// One piece of an upload of `size` bytes; the last makes it a layer. Errors: Conflict (it is
    /// not the next piece), InvalidArgument (another digest), ResourceExhausted (no room).
    Write = 1,
    /// Ends when most servers, or the cluster's store, have `layers`, of which the first is the
    /// configuration. Errors: NotFound, InvalidArgument, Unavailable.
    Replicate = 2,
    // Between servers.
    /// As Read, of what this server itself has.
    Copy = 3,
    /// Ends when this server has `layers`.
    Hold = 4,
    /// Fetch what is missing and remove what no image names, if the state has reached `offset`.
    Sweep = 5,
};

/// Its answer is an ImageAnswer in binary form, in ServerAnswered::bytes.
struct AskImages {
    ImageOp op{};
    std::string namespace_{};
    std::string digest{};
    std::string upload{};
    std::int64_t offset{};
    std::int64_t size{};
    Bytes data{};
    std::vector<ImageLayer> layers{};
    NL_FIELDS(
        AskImages,
        (1, op),
        (2, namespace_),
        (3, digest),
        (4, upload),
        (5, offset),
        (6, size),
        (7, data),
        (8, layers)
    )
};

struct ImageAnswer {
    std::int64_t size{};
    Bytes data{};
    /// Replicate: what the configuration says, and the store that has the layers ("": the servers).
    std::string architecture{};
    std::string store{};
    NL_FIELDS(ImageAnswer, (1, size), (2, data), (3, architecture), (4, store))
};

}  // namespace nl::api
