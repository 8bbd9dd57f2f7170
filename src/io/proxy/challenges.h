#pragma once
// What certificate authorities are answered when they ask for proof that a published name is this
// cluster's. Any thread. Source: RFC 8555 8.3 (HTTP-01), RFC 8737 (TLS-ALPN-01).

#include "base/value.h"
#include "io/peer/tls_identity.h"
#include "routing/table.h"

#include <memory>
#include <mutex>
#include <string>
#include <string_view>

namespace nl::io::proxy {

class Challenges {
public:
    static constexpr std::size_t kTokenMax = 128;

    /// Only its names are answered for.
    void publish(std::shared_ptr<const routing::Table> table);
    /// `thumbprint` is that of the account's key; "": no request is answered. `digests` are those
    /// of key authorizations, in hexadecimal, by name. One thread at a time.
    void replace(const std::string& thumbprint, const StringMap& digests);

    /// The body; "" where the request is somebody else's to answer.
    std::string answer_request(std::string_view host, std::string_view path) const;

    /// For the context that connections begin with, so that answer_handshake() knows their wish.
    static void watch_hellos(SSL_CTX* context);
    /// In the callback for server names: whether the connection is a challenge and has its answer.
    bool answer_handshake(SSL* ssl) const;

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

}  // namespace nl::io::proxy
