#pragma once
// The parsed client { publish } block: listeners and certificates for published services.

#include "balancer/proxy.h"
#include "base/error.h"
#include "base/value.h"
#include "routing/table.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

/// One `certificate` block.
struct CertificateFile {
    std::string name;
    std::string cert_file;
    std::string key_file;
};

struct PublishSettings {
    /// The proxy's options, except for the meters and the bind timeout.
    balancer::ProxyOptions proxy;
    routing::Routes::Allowed allow;
    std::vector<CertificateFile> files;
    /// The path prefix of the variables that contain certificates, or "" if none are read from
    /// variables.
    std::string variables;
    std::string variables_namespace;
    /// The file with the ACL token for reading the certificate variables, or "" if ACLs are not
    /// used.
    std::string token_file;
    /// Whether instances on other nodes get requests only through the private network. If unset,
    /// that holds for the instances that are on that network.
    std::optional<bool> require_encryption;

    /// Whether anything is published at all.
    bool is_on() const { return !proxy.http.empty() || !proxy.https.empty() || !proxy.tcp.empty(); }
};

/// Parses the client { publish } block. Errors: InvalidArgument, naming the setting.
Result<PublishSettings> publish_settings(const ValueMap& publish);

}  // namespace nl::agent
