#pragma once
// Client calls for `managed_tls`: server discovery, joining and certificate renewal
// (api/cluster/invitations.cc). They use HTTPS because the RPC port requires a valid certificate.
// All calls block, with timeouts. Addresses are "host:port".

#include "agent/config/features/managed_settings.h"
#include "agent/identity.h"
#include "api/cluster/cluster_ca.h"

#include <string>
#include <vector>

namespace nl::agent {

struct KnownServer {
    /// The server's RPC address. Empty for the invitation's entry, which has only an API address
    /// and may be a stable DNS name.
    std::string rpc;
    std::string http;

    bool operator==(const KnownServer&) const = default;
};
/// Reads the last known server addresses. Returns an empty list if the file is missing.
std::vector<KnownServer> read_known_servers(const ClusterFiles& files);
Result<void> write_known_servers(const ClusterFiles& files, const std::vector<KnownServer>& all);

struct ClusterTlsInfo {
    /// The CA, without its key.
    api::CaState authority;
    std::string region;
    Duration certificate_ttl;
    std::vector<KnownServer> servers;
    Duration ask_again_after;
};

/// A server that must present a certificate issued by the given CA.
struct TrustedServer {
    std::string address;
    std::string authority_file;
    std::string region;
};

/// Fetches the CA and the server list. Errors: Unavailable, Timeout; FailedPrecondition if the
/// server rejects the request.
Result<ClusterTlsInfo> fetch_cluster_info(const TrustedServer& server);
/// Asks whether the machine with these IDs was removed and must stop. Either may be empty. Errors:
/// those of fetch_cluster_info.
Result<bool> is_machine_removed(
    const TrustedServer& server, const std::string& node_id, const std::string& server_id
);
/// Replaces the node's key and certificate in their file. Errors: those of fetch_cluster_info.
Result<void> renew_node_certificate(
    const TrustedServer& server, const ClusterFiles& files, const NodeIdentity& node
);

/// Reports that this agent has switched to the current CA. `node` is nil on an agent without a
/// node, and `server_id` is empty on one without a server. Errors: as above.
Result<void> confirm_ca_switch(
    const TrustedServer& server,
    const ClusterFiles& files,
    const NodeIdentity& node,
    const std::string& server_id
);

struct JoinRequest {
    std::string address;
    std::string pin;
    std::string token;
    /// This machine's name, used to name a server's token.
    std::string name;
    /// The IDs from an earlier membership, if any, so that a removed machine is told at once.
    std::string node_id;
    std::string server_id;
};
/// Returns true if the invitation is from the cluster that had the CA `ca` before or after a
/// rotation.
Result<bool> is_same_cluster(const JoinRequest& request, const api::CaState& ca);
/// Redeems the invitation and writes the cluster files. The token is sent only to a server whose CA
/// matches the pin. Errors: those of fetch_cluster_info.
Result<ClusterTlsInfo> join_cluster(const JoinRequest& request, const ClusterFiles& files);

/// Writes the token in place, preserving the file's owner and permissions.
Result<void> write_admin_token(const ClusterFiles& files, const std::string& secret);

}  // namespace nl::agent
