#include "io/peer/tls_identity.h"

#include "crypto/openssl_ptr.h"
#include "io/internal/grpc_support.h"
#include "io/internal/live_certificates.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::io::peer {

namespace {

using MemoryBio = crypto::OpensslPtr<BIO>;
using CertificateHandle = crypto::OpensslPtr<X509>;

std::vector<CertificateHandle> parse_all(const Bytes& pem) {
    std::vector<CertificateHandle> out;
    const MemoryBio bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    while (X509* one = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)) {
        out.emplace_back(one);
    }
    ERR_clear_error();
    return out;
}

std::string text_of(const ASN1_STRING* text) {
    return {
        reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
        static_cast<std::size_t>(ASN1_STRING_length(text))
    };
}

std::string text_of(const GENERAL_NAME& name) {
    switch (name.type) {
        case GEN_DNS:
            return text_of(name.d.dNSName);
        case GEN_URI:
            return text_of(name.d.uniformResourceIdentifier);
        case GEN_EMAIL:
            return text_of(name.d.rfc822Name);
        case GEN_IPADD: {
            const std::string bytes = text_of(name.d.iPAddress);
            std::array<char, INET6_ADDRSTRLEN> text{};
            const int family = bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6;
            const bool is_address = family == AF_INET || bytes.size() == sizeof(in6_addr);
            return is_address &&
                           ::inet_ntop(family, bytes.data(), text.data(), text.size()) != nullptr
                       ? text.data()
                       : "";
        }
        default:
            return "";
    }
}

}  // namespace

bool use_identity(SSL_CTX* context, const std::string& certificate, const std::string& key) {
    const auto chain = parse_all(certificate);
    const MemoryBio bio(BIO_new_mem_buf(key.data(), static_cast<int>(key.size())));
    // Prevent OpenSSL from prompting for the passphrase of an encrypted key.
    const auto no_passphrase = [](char*, int, int, void*) { return 0; };
    const crypto::OpensslPtr<EVP_PKEY> parsed(
        PEM_read_bio_PrivateKey(bio.get(), nullptr, no_passphrase, nullptr)
    );
    const bool fits =
        !chain.empty() && parsed && SSL_CTX_use_certificate(context, chain.front().get()) == 1 &&
        SSL_CTX_use_PrivateKey(context, parsed.get()) == 1 &&
        std::all_of(chain.begin() + 1, chain.end(), [&](const CertificateHandle& above) {
            return SSL_CTX_add1_chain_cert(context, above.get()) == 1;
        });
    ERR_clear_error();
    return fits;
}

std::vector<std::string> names_of(const SSL* ssl, Names which) {
    std::vector<std::string> out;
    const CertificateHandle certificate(SSL_get1_peer_certificate(ssl));
    if (!certificate || SSL_get_verify_result(ssl) != X509_V_OK) {
        return out;
    }
    const X509_NAME* subject = X509_get_subject_name(certificate.get());
    if (const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1); at >= 0) {
        out.push_back(text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at))));
    }
    const crypto::OpensslPtr<GENERAL_NAMES> others(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate.get(), NID_subject_alt_name, nullptr, nullptr)
    ));
    for (int i = 0; others && i < sk_GENERAL_NAME_num(others.get()); ++i) {
        const GENERAL_NAME& name = *sk_GENERAL_NAME_value(others.get(), i);
        std::string text = which == Names::All || name.type == GEN_DNS ? text_of(name) : "";
        if (!text.empty()) {
            out.push_back(std::move(text));
        }
    }
    return out;
}

Result<std::unique_ptr<TlsIdentity>> TlsIdentity::open(const TlsOptions& tls) {
    NL_TRY(auto live, LiveCertificates::open(tls));
    return std::unique_ptr<TlsIdentity>(new TlsIdentity(tls, std::move(live)));
}

TlsIdentity::TlsIdentity(TlsOptions tls, std::shared_ptr<LiveCertificates> live)
    : tls_(std::move(tls)), live_(std::move(live)) {}
TlsIdentity::~TlsIdentity() = default;

SslHandle TlsIdentity::for_client() {
    return make(client_, false);
}
SslHandle TlsIdentity::for_server() {
    return make(server_, true);
}

bool TlsIdentity::accepts(const std::vector<std::string>& names, const std::string& name) const {
    const std::string& wanted =
        tls_.expected_name.empty() || name.empty() ? tls_.expected_name : name;
    return wanted.empty() || std::ranges::any_of(names, [&](const std::string& one) {
               return is_certificate_name(wanted, one);
           });
}

SslHandle TlsIdentity::make(Context& context, bool is_server) {
    const std::lock_guard lock(mutex_);
    if (auto files = live_->files(); files != files_) {
        files_ = std::move(files);
        client_.reset();
        server_.reset();
    }
    if (!context) {
        context = make_context(*files_, is_server);
    }
    SslHandle ssl(context ? SSL_new(context.get()) : nullptr);
    if (ssl) {
        is_server ? SSL_set_accept_state(ssl.get()) : SSL_set_connect_state(ssl.get());
    }
    return ssl;
}

TlsIdentity::Context TlsIdentity::make_context(const CertificateFiles& files, bool is_server)
    const {
    Context context(SSL_CTX_new(is_server ? TLS_server_method() : TLS_client_method()));
    SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
    // Connections are long-lived, so session resumption has no benefit.
    SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_num_tickets(context.get(), 0);
    SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
    if (!files.certificate.empty() && !use_identity(context.get(), files.certificate, files.key)) {
        return nullptr;
    }
    const auto authorities = parse_all(files.authority);
    for (const CertificateHandle& authority : authorities) {
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), authority.get());
        if (is_server) {
            SSL_CTX_add_client_CA(context.get(), authority.get());
        }
    }
    int mode = SSL_VERIFY_PEER;
    if (is_server && tls_.require_client_certificate) {
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    } else if (is_server && authorities.empty()) {
        mode = SSL_VERIFY_NONE;
    } else if (authorities.empty()) {
        SSL_CTX_set_default_verify_paths(context.get());
    }
    SSL_CTX_set_verify(context.get(), mode, nullptr);
    return context;
}

}  // namespace nl::io::peer
