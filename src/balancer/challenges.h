#pragma once
// Responds to ACME challenges for published names: HTTP-01 (RFC 8555 8.3) and TLS-ALPN-01 (RFC
// 8737). Thread-safe.

#include "base/value.h"
#include "io/peer/tls_identity.h"
#include "routing/table.h"

#include <memory>
#include <mutex>
#include <string>
#include <string_view>

namespace nl::balancer {

class Challenges {
public:
    static constexpr std::size_t kTokenMax = 128;

    /// Sets the routing table. Challenges are served only for its host names.
    void publish(std::shared_ptr<const routing::Table> table);
    /// Sets the account key's `thumbprint` (empty disables HTTP-01) and the hexadecimal key
    /// authorization `digests` by name. Calls must not overlap.
    void replace(const std::string& thumbprint, const StringMap& digests);

    /// Returns the HTTP-01 response body, or "" if the request should be routed normally.
    std::string http_challenge_response(std::string_view host, std::string_view path) const;

    /// Installs a ClientHello callback on the initial context to detect TLS-ALPN-01 challenges.
    static void watch_hellos(SSL_CTX* context);
    /// Selects the challenge certificate and returns true if this connection is a known challenge.
    /// Call from the SNI callback.
    bool handle_challenge_handshake(SSL* ssl) const;

private:
    struct Handshake {
        std::string digest;
        std::shared_ptr<SSL_CTX> context;
    };

    mutable std::mutex mutex_;
    std::shared_ptr<const routing::Table> table_;
    std::string thumbprint_;
    Map<Handshake> handshakes_;
};

}  // namespace nl::balancer
