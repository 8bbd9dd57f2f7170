#pragma once
// TLS credentials for frame protocol connections. They use the same files and checks as gRPC, and
// rotate at the same time (io/internal/live_certificates.h).

#include "base/error.h"
#include "crypto/openssl_ptr.h"
#include "io/grpc/tls_options.h"

#include <openssl/ssl.h>

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::io {
class LiveCertificates;
struct CertificateFiles;
}  // namespace nl::io

namespace nl::io::peer {

using SslHandle = crypto::OpensslPtr<SSL>;

/// Loads a PEM certificate chain and key into `context`. Returns false if they are invalid or do
/// not match.
bool use_identity(SSL_CTX* context, const std::string& certificate, const std::string& key);

/// Selects which alternative names follow a certificate's common name: all, or only host names.
enum class Names : unsigned char { All, Hosts };
/// Returns the names in the peer's certificate, or none if it was not verified.
std::vector<std::string> names_of(const SSL* ssl, Names which);

class TlsIdentity {
public:
    /// Loads the TLS credentials. `tls` must be `live`. Errors: InvalidArgument, naming the file.
    static Result<std::unique_ptr<TlsIdentity>> open(const TlsOptions& tls);
    ~TlsIdentity();
    TlsIdentity(const TlsIdentity&) = delete;
    TlsIdentity& operator=(const TlsIdentity&) = delete;

    // Create a session with the current certificates, or return null if they are unusable.
    // Thread-safe.
    SslHandle for_client();
    SslHandle for_server();
    /// Returns true if a certificate with these host names identifies the intended server. `name`
    /// overrides TlsOptions::expected_name when name verification is enabled.
    bool accepts(const std::vector<std::string>& names, const std::string& name) const;

private:
    using Context = crypto::OpensslPtr<SSL_CTX>;

    TlsIdentity(TlsOptions tls, std::shared_ptr<LiveCertificates> live);
    SslHandle make(Context& context, bool is_server);
    Context make_context(const CertificateFiles& files, bool is_server) const;

    TlsOptions tls_;
    std::shared_ptr<LiveCertificates> live_;
    std::mutex mutex_;
    /// The certificates from which the contexts were built.
    std::shared_ptr<const CertificateFiles> files_;
    Context client_;
    Context server_;
};

}  // namespace nl::io::peer
