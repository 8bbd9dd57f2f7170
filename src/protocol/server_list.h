#pragma once
// How a node learns the addresses of all servers from any one of them.

#include "base/fields.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::protocol {

/// A node asks for the list by sending any session frame with this ID. The servers never send the
/// list unasked.
inline constexpr std::uint64_t kAsksForServers = 1;
inline constexpr const char* kServerListFrame = "servers";

struct ServerList {
    /// The advertised RPC addresses of the cluster's members.
    std::vector<std::string> addresses;
    NL_FIELDS(ServerList, (1, addresses))
};

}  // namespace nl::protocol
