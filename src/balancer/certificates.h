#pragma once
// Selects certificates for published host names by SNI, using libssl. Certificates can be replaced
// at any time without affecting open connections. See RFC 6066 section 3 and, for wildcards, RFC
// 6125 section 6.4.

#include "balancer/challenges.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/time.h"
#include "crypto/openssl_ptr.h"
#include "io/peer/tls_identity.h"

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace nl::balancer {

struct CertificateText {
    /// The certificate's origin, for messages and metrics.
    std::string source;
    /// The PEM certificate, followed by its chain.
    std::string certificate;
    std::string key;

    NL_FIELDS(CertificateText, (1, source), (2, certificate), (3, key))
};

class Certificates {
public:
    struct Use {
        std::string source;
        std::vector<std::string> names;
        WallTime not_before;
        WallTime not_after;
        NL_FIELDS(Use, (1, source), (2, names), (3, not_before), (4, not_after))
    };

    Certificates();
    ~Certificates();
    Certificates(const Certificates&) = delete;
    Certificates& operator=(const Certificates&) = delete;

    // All methods are thread-safe.
    /// Replaces all certificates, and returns a message for each unusable one. For each name, the
    /// valid certificate that expires last is preferred. Clients without SNI get the first valid
    /// one. The first `kept_before` and the last `kept_after` certificates stay, usable or not.
    /// Calls of this method must not overlap.
    std::vector<std::string> replace(
        const std::vector<CertificateText>& texts,
        std::size_t kept_before = 0,
        std::size_t kept_after = 0
    );
    /// Creates the TLS session for a new connection.
    io::peer::SslHandle for_connection();
    bool has_name(std::string_view host) const;
    /// Returns the usable certificates among `count` from position `first`.
    std::vector<Use> in_use(std::size_t first = 0, std::size_t count = SIZE_MAX) const;
    Challenges& challenges() { return challenges_; }

private:
    struct Set;
    using Context = crypto::OpensslPtr<SSL_CTX>;

    static int choose(SSL* ssl, int* alert, void* self);

    /// The initial context of every connection. It has no certificate but owns the session keys, so
    /// sessions survive certificate changes.
    Context first_;
    Challenges challenges_;
    mutable std::mutex mutex_;
    std::unique_ptr<Set> set_;
};

}  // namespace nl::balancer
