#include "io/http/internal/certificate_error.h"

#include "base/error_reason.h"
#include "crypto/openssl_ptr.h"

#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <array>
#include <memory>

namespace nl::io::http::internal {
namespace {

constexpr std::size_t kNamesMax = 10;

std::string issuer_of(const X509* certificate) {
    std::array<char, 256> text{};
    const int size = X509_NAME_get_text_by_NID(
        X509_get_issuer_name(certificate), NID_commonName, text.data(), text.size()
    );
    return size > 0 ? std::string(text.data(), static_cast<std::size_t>(size)) : std::string();
}

std::string time_text(const ASN1_TIME* time) {
    const crypto::OpensslPtr<BIO> out(BIO_new(BIO_s_mem()));
    if (out == nullptr || ASN1_TIME_print(out.get(), time) != 1) {
        return "an unknown time";
    }
    std::array<char, 64> text{};
    const int size = BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
    return {text.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
}

/// Returns the certificate's subject alternative names.
std::string names_of(const X509* certificate) {
    const crypto::OpensslPtr<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)
    ));
    std::string out;
    std::size_t count = 0;
    for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        std::string text;
        if (name->type == GEN_DNS) {
            text.assign(
                reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName))
            );
        } else if (name->type == GEN_IPADD && ASN1_STRING_length(name->d.iPAddress) == 4) {
            const unsigned char* byte = ASN1_STRING_get0_data(name->d.iPAddress);
            text = fmt::format("{}.{}.{}.{}", byte[0], byte[1], byte[2], byte[3]);
        }
        if (text.empty()) {
            continue;
        }
        if (++count > kNamesMax) {
            return out + ", …";
        }
        out += (out.empty() ? "" : ", ") + text;
    }
    return out.empty() ? "no name" : out;
}

template <class... Args>
Error refused(ErrorReason reason, fmt::format_string<Args...> format, Args&&... args) {
    return fail(reason, ErrorCode::Unavailable, format, std::forward<Args>(args)...).error();
}

}  // namespace

Error describe_certificate_error(X509_STORE_CTX* store, const std::string& name, bool name_fits) {
    const X509* certificate = X509_STORE_CTX_get_current_cert(store);
    const int error = X509_STORE_CTX_get_error(store);
    if (certificate == nullptr) {
        return refused(
            ErrorReason::None,
            "its certificate was rejected: {}",
            X509_verify_cert_error_string(error)
        );
    }
    switch (error) {
        case X509_V_OK:
        case X509_V_ERR_HOSTNAME_MISMATCH:
        case X509_V_ERR_IP_ADDRESS_MISMATCH:
            if (!name_fits) {
                return refused(
                    ErrorReason::WrongServerName,
                    "its certificate is for {}, not for the expected name {}",
                    names_of(certificate),
                    name
                );
            }
            break;
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
        case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
        case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
            return refused(
                ErrorReason::UntrustedAuthority,
                "its certificate is signed by \"{}\", an untrusted CA",
                issuer_of(certificate)
            );
        case X509_V_ERR_CERT_HAS_EXPIRED:
            return refused(
                ErrorReason::None,
                "its certificate expired on {}",
                time_text(X509_get0_notAfter(certificate))
            );
        case X509_V_ERR_CERT_NOT_YET_VALID:
            return refused(
                ErrorReason::None,
                "its certificate is not valid until {}; check this machine's clock",
                time_text(X509_get0_notBefore(certificate))
            );
        default:
            break;
    }
    return refused(
        ErrorReason::None, "its certificate was rejected: {}", X509_verify_cert_error_string(error)
    );
}

}  // namespace nl::io::http::internal
