#pragma once
// The routes of images (api/images/images.cc) as calls, in one namespace and over whatever reaches
// the API: an agent's own pump, or a command's connection. Blocks. Errors are those that the status
// of an answer stands for, with its text.

#include "agent/requests/answer_sink.h"
#include "api/images/manifest.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

/// Sends a request with the caller's token, and waits for its answer.
using AskAndWait = std::function<Result<api::Response>(api::Request)>;

/// Over a pump. `given_up` is asked during every wait, and ends it.
AskAndWait waiting_for(
    std::function<void(api::Request, std::shared_ptr<AnswerSink>)> serve,
    std::function<bool()> given_up
);

struct ShownManifest {
    std::string digest;
    std::string media_type;
    std::string text;
    std::vector<std::string> architectures;
};

struct ImageClient {
    AskAndWait ask;
    /// "/v1", or "/v1/node/ID" for a node.
    std::string base = "/v1";
    std::string namespace_{};

    /// Errors: NotFound.
    Result<std::int64_t> layer_size(const std::string& digest) const;
    /// Hands over `count` bytes from `offset` on, until `take` fails.
    Result<void> read_layer(
        const std::string& digest,
        std::int64_t offset,
        std::int64_t count,
        const std::function<Result<void>(BytesView)>& take
    ) const;
    /// An id that nobody can guess, for whoever may push.
    Result<std::string> begin_upload() const;
    /// Unless the servers have it; says whether it travelled.
    Result<bool> send_layer(const std::string& digest, const std::string& file) const;

    /// `reference` is a tag or a digest.
    Result<ShownManifest> manifest(const std::string& name, const std::string& reference) const;
    Result<ShownManifest> put_manifest(
        const std::string& name, const std::string& reference, std::string text
    ) const;
    /// Sorted.
    Result<std::vector<std::string>> tags(const std::string& name) const;
};

}  // namespace nl::agent
