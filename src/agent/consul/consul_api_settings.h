#pragma once
// The block `consul_api` of an agent's configuration.

#include "agent/config/config.h"

#include <string>

namespace nl::agent {

struct ConsulApiSettings {
    /// "host:port" to listen on; "" for not at all.
    std::string http;
    std::string dns;
    /// Whose rights questions by DNS have; "" for the anonymous policy's.
    std::string dns_token;
};

/// A port alone is one of the loopback interface, an address alone has Consul's port. Errors:
/// InvalidArgument.
Result<ConsulApiSettings> consul_api_settings(const Config& config);

}  // namespace nl::agent
