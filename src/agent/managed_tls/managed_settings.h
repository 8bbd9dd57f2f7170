#pragma once
// The block `managed_tls`: the servers make the cluster's certificates and renew them. What it
// means for the rest of the configuration, and the files in its directory.

#include "agent/config/config.h"

#include <string>

namespace nl::agent {

inline constexpr Duration kCertificateTtl = hours(90 * 24);
inline constexpr Duration kCertificateTtlMin = seconds(10);
inline constexpr Duration kCertificateTtlMax = hours(3650 * 24);

struct ClusterFiles {
    std::string directory;

    /// The authority's certificate; everybody may read it.
    std::string authority() const { return directory + "/ca.pem"; }
    /// On servers only.
    std::string authority_key() const { return directory + "/ca-key.pem"; }
    /// This agent's key and certificate in one file, so that both are replaced at once.
    std::string identity() const { return directory + "/agent.pem"; }
    /// A management token, on servers only.
    std::string token() const { return directory + "/admin.token"; }
    /// While the agent runs: the URLs of its API, one a line, this machine's own first.
    std::string address() const { return directory + "/address"; }
    /// Where the servers were last known to be.
    std::string servers() const { return directory + "/servers"; }
};

/// Of a configuration that has the block.
ClusterFiles cluster_files(const Config& config);

/// Errors: InvalidArgument, also for settings of `tls` and `acl` that contradict the block.
Result<void> check_managed_tls(const Config& config);
/// With TLS and ACLs switched on as the block implies; without it, as it is.
Config with_managed_tls(Config config);

/// Whether a name or an address can stand in a certificate.
bool is_certifiable(const std::string& name);

}  // namespace nl::agent
