#pragma once
// The `managed_tls` block, with which servers issue and renew the cluster's certificates: its
// implied settings and its files.

#include "agent/config/config.h"

#include <string>

namespace nl::agent {

inline constexpr Duration kCertificateTtl = hours(90 * 24);
inline constexpr Duration kCertificateTtlMin = seconds(10);
inline constexpr Duration kCertificateTtlMax = hours(3650 * 24);

struct ClusterFiles {
    std::string directory;

    /// Returns the path of the world-readable CA certificate.
    std::string authority() const { return directory + "/ca.pem"; }
    /// Returns the path of the CA's private key, which exists only on servers.
    std::string authority_key() const { return directory + "/ca-key.pem"; }
    /// Returns the path of this agent's key and certificate. They share one file, so that both are
    /// replaced at once.
    std::string identity() const { return directory + "/agent.pem"; }
    /// Returns the path of the file with a management token, which exists only on servers.
    std::string token() const { return directory + "/admin.token"; }
    /// Returns the path of the file that lists the running agent's API URLs, one per line, with the
    /// local one first.
    std::string address() const { return directory + "/address"; }
    /// Returns the path of the file with the last known server addresses.
    std::string servers() const { return directory + "/servers"; }
    /// Returns the path of the file that exists once the servers have rejected this machine for
    /// good. It contains the reason.
    std::string rejected() const { return directory + "/rejected"; }
};

/// Returns the locations of the managed TLS files. `config` must have a `managed_tls` block.
ClusterFiles cluster_files(const Config& config);

/// Validates the `managed_tls` block. Errors: InvalidArgument, also for settings of `tls` and `acl`
/// that contradict the block.
Result<void> check_managed_tls(const Config& config);
/// Returns `config` with TLS and ACLs enabled if it has a `managed_tls` block.
Config with_managed_tls(Config config);

/// Returns true if a host name or address is valid in a certificate.
bool is_certifiable(const std::string& name);

}  // namespace nl::agent
