#pragma once
// Under Compose, a fixed port listens on every address. A group of a Compose project therefore also
// gets its fixed ports on the loopback address, where that is free.

#include <string_view>

namespace nl::model {

/// The key of a group's `meta` that asks for that.
inline constexpr const char* kLocalhostPortsMeta = "deploy_localhost";
/// Precedes a port's label in the additional mapping that the node passes to its drivers.
inline constexpr std::string_view kLocalhostPortPrefix = "localhost:";

}  // namespace nl::model
