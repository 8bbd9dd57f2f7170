#pragma once
// The block client { publish } of the configuration as values: where this agent answers for
// published services, and with which certificates.

#include "base/error.h"
#include "base/value.h"
#include "io/proxy/proxy.h"
#include "routing/table.h"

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
    /// Without meters and patience.
    io::proxy::ProxyOptions proxy;
    routing::Routes::Allowed allow;
    std::vector<CertificateFile> files;
    /// Variables below this path hold certificates; "" for none.
    std::string variables;
    std::string variables_namespace;
    /// A file with the token that may read them; "" without access control.
    std::string token_file;

    /// Whether anything is published at all.
    bool is_on() const { return !proxy.http.empty() || !proxy.https.empty() || !proxy.tcp.empty(); }
};

/// Errors: InvalidArgument, naming the setting.
Result<PublishSettings> publish_settings(const ValueMap& publish);
/// What the block may hold.
std::vector<std::string> publish_keys();

}  // namespace nl::agent
