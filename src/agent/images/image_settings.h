#pragma once
// server { images { } } of the configuration.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>

namespace nl::agent {

struct ClientConfig;
struct ServerConfig;

struct ImageSettings {
    /// Bytes of all layers.
    std::int64_t size = std::int64_t{20} << 30;
    /// How long an image stays that no job names.
    Duration keep = hours(24);
    /// Where this agent's host volumes lie, by name: one may be the cluster's store.
    StringMap volumes;
};

/// Errors: InvalidArgument.
Result<ImageSettings> image_settings(const ServerConfig& server, const ClientConfig* client);

}  // namespace nl::agent
