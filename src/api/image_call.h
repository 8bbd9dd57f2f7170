#pragma once
// Requests to a server's image store (agent/images/image_host.h), from routes or other servers.
// Here, a "layer" is any blob in a manifest, including the image configuration.

#include "base/bytes.h"
#include "base/fields.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::api {

/// Layers are transferred in chunks of at most this size.
inline constexpr std::int64_t kImageChunkBytes = 4 << 20;

struct ImageLayer {
    /// The layer's content digest: "sha256:" followed by 64 hexadecimal digits.
    std::string digest{};
    std::int64_t size{};
    NL_FIELDS(ImageLayer, (1, digest), (2, size))
};

enum class ImageOp : unsigned char {
    /// Reads `size` bytes of a layer at `offset`, and reports its total size. Errors: NotFound.
    Read = 0,
    /// Writes one chunk of an upload of `size` bytes. The last chunk commits the layer. Errors:
    /// Conflict (out of order), InvalidArgument (digest mismatch), ResourceExhausted (out of
    /// space).
    Write = 1,
    /// Completes when a majority of servers, or the cluster's store, has `layers`. The first layer
    /// is the configuration. Errors: NotFound, InvalidArgument, Unavailable.
    Replicate = 2,
    // The remaining operations are used between servers.
    /// Like Read, but only for layers that are stored on this server.
    Copy = 3,
    /// Completes when this server has `layers`.
    Hold = 4,
    /// Fetches missing layers and deletes unreferenced ones, if the state has reached index
    /// `offset`.
    Sweep = 5,
};

/// An image store request. The response is a binary-encoded ImageAnswer in ServerAnswered::bytes.
struct AskImages {
    ImageOp op{};
    std::string namespace_{};
    std::string digest{};
    std::string upload{};
    std::int64_t offset{};
    std::int64_t size{};
    Bytes data{};
    std::vector<ImageLayer> layers{};
    /// For Replicate: fails after a few attempts instead of waiting for a busy store.
    bool is_impatient{};
    NL_FIELDS(
        AskImages,
        (1, op),
        (2, namespace_),
        (3, digest),
        (4, upload),
        (5, offset),
        (6, size),
        (7, data),
        (8, layers),
        (9, is_impatient)
    )
};

struct ImageAnswer {
    std::int64_t size{};
    Bytes data{};
    /// Set by Replicate: the image's architecture, and the store that has the layers (empty for the
    /// servers).
    std::string architecture{};
    std::string store{};
    NL_FIELDS(ImageAnswer, (1, size), (2, data), (3, architecture), (4, store))
};

}  // namespace nl::api
