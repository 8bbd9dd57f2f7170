#pragma once
// A blocking client for the image routes (api/images/images.cc) of one namespace. It works over the
// agent's dispatcher or a CLI connection, and converts error responses to errors.

#include "agent/http/response_sink.h"
#include "api/images/manifest.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

/// Sends a request with the caller's token and waits for the response.
using BlockingRequestFn = std::function<Result<api::Response>(api::Request)>;

/// Makes an asynchronous handler blocking. The wait is canceled when `given_up` returns true.
BlockingRequestFn waiting_for(
    std::function<void(api::Request, std::shared_ptr<ResponseSink>)> serve,
    std::function<bool()> given_up
);

struct ManifestResponse {
    std::string digest;
    std::string media_type;
    std::string text;
    std::vector<std::string> architectures;
};

struct ImageClient {
    BlockingRequestFn ask;
    /// The path prefix of the image routes: "/v1", or "/v1/node/ID" for a node.
    std::string base = "/v1";
    std::string namespace_{};

    /// Returns the size of a layer in bytes. Errors: NotFound.
    Result<std::int64_t> layer_size(const std::string& digest) const;
    /// Streams `count` bytes from `offset` to `take`, stopping if it fails.
    Result<void> read_layer(
        const std::string& digest,
        std::int64_t offset,
        std::int64_t count,
        const std::function<Result<void>(BytesView)>& take
    ) const;
    /// Returns an unguessable upload ID if the caller may push.
    Result<std::string> begin_upload() const;
    /// Uploads a layer unless the servers have it. Returns true if it was uploaded.
    Result<bool> send_layer(const std::string& digest, const std::string& file) const;

    /// Fetches an image's manifest. `reference` is a tag or a digest.
    Result<ManifestResponse> manifest(const std::string& name, const std::string& reference) const;
    Result<ManifestResponse> put_manifest(
        const std::string& name, const std::string& reference, std::string text
    ) const;
    /// Returns the image's tags in sorted order.
    Result<std::vector<std::string>> tags(const std::string& name) const;
};

/// Returns a client that calls `print` with the reason before it waits for the cluster's store.
ImageClient explaining_store_waits(
    ImageClient client, std::function<void(const std::string&)> print
);

}  // namespace nl::agent
