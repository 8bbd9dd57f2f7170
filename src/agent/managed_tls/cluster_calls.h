#pragma once
// What a machine asks the servers of a cluster with `managed_tls`: who they are, to be let in, and
// for its next certificate (api/cluster/invitations.cc). Over HTTPS and not the RPC port, which
// admits nobody whose certificate is missing or has expired. All of it blocks, for some seconds at
// most. Addresses are "host:port".

#include "agent/identity.h"
#include "agent/managed_tls/managed_settings.h"

#include <string>
#include <vector>

namespace nl::agent {

struct KnownServer {
    /// "" where only the API is known: the address of the invitation, which may be a name that
    /// outlasts all addresses.
    std::string rpc;
    std::string http;

    bool operator==(const KnownServer&) const = default;
};
/// None without the file.
std::vector<KnownServer> read_known_servers(const ClusterFiles& files);
Result<void> write_known_servers(const ClusterFiles& files, const std::vector<KnownServer>& all);

struct ClusterFacts {
    /// The authority's certificate.
    std::string authority;
    std::string region;
    Duration certificate_ttl;
    std::vector<KnownServer> servers;
    Duration ask_again_after;
};

/// A server, which has to prove with a certificate of that authority that it is one.
struct TrustedServer {
    std::string address;
    std::string authority_file;
    std::string region;
};

/// Errors: Unavailable, Timeout; FailedPrecondition with the reason of a server that refuses.
Result<ClusterFacts> ask_cluster_facts(const TrustedServer& server);
/// Replaces the node's key and certificate in their file. Errors: as above.
Result<void> renew_node_certificate(
    const TrustedServer& server, const ClusterFiles& files, const NodeIdentity& node
);

struct JoinRequest {
    std::string address;
    std::string pin;
    std::string token;
    /// Of this machine, for the name of a server's token.
    std::string name;
};
/// Spends the invitation, and writes the files with which an agent is part of that cluster. The
/// token is shown only to a server of the authority that has the pin. Errors: as above.
Result<ClusterFacts> join_cluster(const JoinRequest& request, const ClusterFiles& files);

/// In place, so that the file keeps the owner and the readers that the installation gave it.
Result<void> write_admin_token(const ClusterFiles& files, const std::string& secret);

}  // namespace nl::agent
