#pragma once
// What the other side of a connection may do, by the names in its certificate. Nomad's certificates
// say a role and a region: server.global.nomad, client.global.nomad, cli.global.nomad (`tls cert
// create`). One that names a role is held to it; one with names of another kind is accepted as the
// owner's own scheme, unless tls.verify_server_hostname asks for Nomad's.

#include "base/error.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::agent {

enum class PeerRole : std::uint8_t {
    /// A server of this region: Raft, its log, its membership.
    Server,
    /// A server of any region, which asks the way.
    AnyServer,
    /// A client of this region, or a server that is one too.
    Node,
};

struct PeerPolicy {
    /// Without TLS there are no names to look at.
    bool tls{false};
    /// tls.verify_server_hostname.
    bool verify_names{false};
    std::string region{"global"};
};

/// `names`: those of the verified certificate. Errors: PermissionDenied, naming both sides.
Result<void> check_role(
    const PeerPolicy& policy, PeerRole wanted, const std::vector<std::string>& names
);

/// The name that servers of a region share.
std::string server_name(const std::string& region);

}  // namespace nl::agent
