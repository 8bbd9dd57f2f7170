#pragma once
// Serves the API to the members of a team on a Unix socket, where the kernel proves who they are.

#include "agent/config/config.h"
#include "agent/http/api_pump.h"
#include "agent/member_browsers.h"
#include "io/http/server.h"

#include <memory>

namespace nl::agent {

struct MemberSocketOptions {
    Uuid node;
    Uuid node_secret;
    /// Handles a request as one of any client.
    ApiPump::Answer serve;
    /// Makes the links with which members sign in to the web interface. Null without an HTTP port.
    std::shared_ptr<MemberBrowsers> browsers;
};

/// Returns null if the configuration has no team. `pump` must outlive the server. Errors:
/// InvalidArgument without `managed_tls` or root, and those of HttpServer::start.
Result<std::unique_ptr<io::http::HttpServer>> open_member_socket(
    const Config& config, ApiPump& pump, MemberSocketOptions options
);

}  // namespace nl::agent
