#pragma once
// The keys of blocks that are kept as they are written (telemetry, consul, ...): what they may
// hold, so that a typo is found there too. Source: Nomad's agent configuration, with the keys that
// former versions had.

#include <span>
#include <string_view>

namespace nl::agent {

/// Of the block at `path` ("telemetry", "server.search"); empty if anything may stand there.
std::span<const std::string_view> known_keys(std::string_view path);

/// Nomad passes over keys of these blocks that it does not know, so configurations that run have
/// some. What is no typo of a known one is named in the log in place of being refused.
bool may_hold_unknown_keys(std::string_view path);

}  // namespace nl::agent
