#pragma once
// Rewrites HTTP headers for forwarding: removes hop-by-hop headers and sets those that describe the
// client. Performs no I/O.

#include "balancer/message.h"
#include "base/error.h"
#include "routing/network.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::balancer {

using routing::Network;

struct Caller {
    /// The client's IP address, without a port.
    std::string address;
    bool is_tls{};
    /// True for a trusted proxy, whose forwarding headers are preserved.
    bool is_trusted{};
    bool is_http2{};
};

/// The target of a request.
struct Destination {
    /// The requested host name, in lower case and without a port.
    std::string host;
    /// The host and optional port as the client wrote them, for the Host field.
    std::string_view authority;
    /// The path, normalized by routing::plain_path.
    std::string path;
    /// The query string with its question mark, or "" if there is none.
    std::string_view query;
};
/// Parses the request's target. The result has views into `request`. Errors: InvalidArgument.
Result<Destination> destination_of(const Head& request);

/// Returns true if the original client used TLS. Honors X-Forwarded-Proto and Forwarded from
/// trusted proxies.
bool is_over_tls(const Head& request, const Caller& from);
/// Returns true if the request is a protocol upgrade that the proxy may tunnel.
bool requests_upgrade(const Head& request);
/// Returns true if the method is idempotent (RFC 9110 9.2.2).
bool is_repeatable(std::string_view method);

/// Returns true if a browser asks whether a page of another origin may send a request.
bool is_preflight(const Head& request);
/// Returns where the path begins in the Location of a response, or npos if it is relative or leads
/// to another host than `authority`.
std::size_t find_own_path(std::string_view location, std::string_view authority);

/// Writes the upstream request head to `out`, removing the path prefix `strip`.
void write_request(
    const Head& request,
    const Destination& to,
    const Caller& from,
    std::string_view strip,
    std::string& out
);

struct ResponseFraming {
    /// The framing of the body sent to the client.
    BodyKind body{};
    bool keep_alive{};
    bool is_http10{};
};
void write_response(const Head& response, const ResponseFraming& form, std::string& out);

/// Builds a plain text response that originates from the proxy.
std::string proxy_response(
    int status,
    std::string_view text,
    std::string_view fields,
    bool keep_alive,
    std::string_view type = "text/plain"
);
std::string_view reason_of(int status);

}  // namespace nl::balancer
