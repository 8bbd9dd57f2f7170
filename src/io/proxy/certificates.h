#pragma once
// The certificates of the host names that are published: a connection gets the one for the name
// that its client asks for. They can be replaced at any time; open connections keep theirs. Wraps
// libssl. Source: RFC 6066 3 (server names), RFC 6125 6.4 (names with a star).

#include "base/error.h"
#include "base/time.h"
#include "io/peer/tls_identity.h"
#include "io/proxy/challenges.h"

#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io::proxy {

struct CertificateText {
    /// Where it comes from, for messages and metrics.
    std::string source;
    /// PEM, with the chain above it.
    std::string certificate;
    std::string key;

    friend bool operator==(const CertificateText&, const CertificateText&) = default;
};

class Certificates {
public:
    struct Use {
        std::string source;
        std::vector<std::string> names;
        WallTime not_before;
        WallTime not_after;
    };

    Certificates();
    ~Certificates();
    Certificates(const Certificates&) = delete;
    Certificates& operator=(const Certificates&) = delete;

    // Any thread.
    /// These are all from now on. Of several for one name a valid one counts, and of those the one
    /// that ends last; the first valid one is for clients that name no host. Answers a sentence
    /// about each that cannot be used.
    std::vector<std::string> replace(const std::vector<CertificateText>& all);
    /// For a new connection.
    peer::SslHandle for_connection();
    bool has_name(std::string_view host) const;
    std::vector<Use> in_use() const;
    Challenges& challenges() { return challenges_; }

private:
    struct Set;
    using Context = std::unique_ptr<SSL_CTX, peer::SslFree>;

    static int choose(SSL* ssl, int* alert, void* self);
    std::shared_ptr<const Set> current() const;

    /// Connections begin with this one: it has no certificate, but the keys of sessions, which so
    /// outlive certificates.
    Context first_;
    Challenges challenges_;
    mutable std::mutex mutex_;
    std::shared_ptr<const Set> set_;
};

}  // namespace nl::io::proxy
