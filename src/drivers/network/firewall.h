#pragma once
// The firewall rule that lets other machines reach allocations on the bridge. Blocking; any thread.

#include "base/error.h"

#include <string>

namespace nl::drivers {

/// The CNI firewall plugin creates this chain and jumps to it from FORWARD.
inline constexpr const char* kAdminChain = "NOMAD-ADMIN";

/// Accepts forwarded traffic to `subnet` (IPv4 or IPv6) on the bridge. The plugin itself accepts
/// only replies, so published ports time out where FORWARD drops by default, as it does with
/// Docker. Idempotent. Errors: NotFound, Unavailable.
Result<void> allow_forwarding_to(const std::string& bridge, const std::string& subnet);

}  // namespace nl::drivers
