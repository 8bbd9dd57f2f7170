#include "io/acme/keys.h"

#include "base/letters.h"
#include "crypto/openssl_ptr.h"
#include "io/certificates.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>

namespace nl::io {
namespace {

constexpr int kCoordinateBytes = 32;
/// Longer names appear only as subject alternative names (RFC 5280, ub-common-name).
constexpr std::size_t kCommonNameMax = 64;

std::unexpected<Error> no_such_key() {
    ERR_clear_error();
    return fail(ErrorCode::InvalidArgument, "not a PEM-encoded P-256 key");
}

/// Prevents libcrypto from prompting on the terminal.
int give_no_passphrase(char* /*to*/, int /*size*/, int /*writes*/, void* /*argument*/) {
    return -1;
}

crypto::OpensslPtr<EVP_PKEY> p256_key_in(const std::string& pem) {
    const crypto::OpensslPtr<BIO> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    crypto::OpensslPtr<EVP_PKEY> key(
        PEM_read_bio_PrivateKey(text.get(), nullptr, give_no_passphrase, nullptr)
    );
    if (!key || EVP_PKEY_is_a(key.get(), "EC") != 1 ||
        EVP_PKEY_get_bits(key.get()) != kCoordinateBytes * 8) {
        return nullptr;
    }
    return key;
}

crypto::OpensslPtr<X509> first_certificate_in(const std::string& pem) {
    const crypto::OpensslPtr<BIO> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    return crypto::OpensslPtr<X509>(
        PEM_read_bio_X509(text.get(), nullptr, give_no_passphrase, nullptr)
    );
}

Bytes coordinate_bytes(const BIGNUM* number) {
    Bytes out(kCoordinateBytes, '\0');
    BN_bn2binpad(number, reinterpret_cast<unsigned char*>(out.data()), kCoordinateBytes);
    return out;
}

Bytes octets_of(const ASN1_STRING* text) {
    return text == nullptr ? Bytes()
                           : Bytes(
                                 reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                                 static_cast<std::size_t>(ASN1_STRING_length(text))
                             );
}

}  // namespace

std::string AcmeKeys::make_key() {
    return make_key_pair().private_key;
}

Result<acme::Keys::Point> AcmeKeys::public_point(const std::string& key) {
    const crypto::OpensslPtr<EVP_PKEY> read = p256_key_in(key);
    Point out;
    for (const auto& [name, to] :
         {std::pair(OSSL_PKEY_PARAM_EC_PUB_X, &out.x), std::pair(OSSL_PKEY_PARAM_EC_PUB_Y, &out.y)
         }) {
        BIGNUM* number = nullptr;
        if (!read || EVP_PKEY_get_bn_param(read.get(), name, &number) != 1) {
            return no_such_key();
        }
        *to = coordinate_bytes(crypto::OpensslPtr<BIGNUM>(number).get());
    }
    return out;
}

Result<Bytes> AcmeKeys::sign(const std::string& key, BytesView message) {
    NL_TRY(const Bytes der, sign_text(key, message));
    const auto* at = reinterpret_cast<const unsigned char*>(der.data());
    const crypto::OpensslPtr<ECDSA_SIG> numbers(
        d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size()))
    );
    if (!numbers) {
        return no_such_key();
    }
    return coordinate_bytes(ECDSA_SIG_get0_r(numbers.get())) +
           coordinate_bytes(ECDSA_SIG_get0_s(numbers.get()));
}

Result<Bytes> AcmeKeys::signing_request(const std::string& key, const std::string& name) {
    const crypto::OpensslPtr<EVP_PKEY> read = p256_key_in(key);
    if (!read) {
        return no_such_key();
    }
    const crypto::OpensslPtr<X509_REQ> request(X509_REQ_new());
    if (name.size() <= kCommonNameMax) {
        X509_NAME_add_entry_by_NID(
            X509_REQ_get_subject_name(request.get()),
            NID_commonName,
            MBSTRING_UTF8,
            reinterpret_cast<const unsigned char*>(name.c_str()),
            -1,
            -1,
            0
        );
    }
    const std::string names = "DNS:" + name;
    STACK_OF(X509_EXTENSION)* extensions = sk_X509_EXTENSION_new_null();
    sk_X509_EXTENSION_push(
        extensions, X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, names.c_str())
    );
    const bool is_signed = X509_REQ_add_extensions(request.get(), extensions) == 1 &&
                           X509_REQ_set_pubkey(request.get(), read.get()) == 1 &&
                           X509_REQ_sign(request.get(), read.get(), EVP_sha256()) > 0;
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    const int size = is_signed ? i2d_X509_REQ(request.get(), nullptr) : 0;
    if (size <= 0) {
        return no_such_key();
    }
    Bytes out(static_cast<std::size_t>(size), '\0');
    auto* to = reinterpret_cast<unsigned char*>(out.data());
    i2d_X509_REQ(request.get(), &to);
    return out;
}

Result<acme::CertificateFacts> AcmeKeys::read_certificate(const std::string& certificate) {
    const crypto::OpensslPtr<X509> read = first_certificate_in(certificate);
    if (!read) {
        ERR_clear_error();
        return fail(ErrorCode::InvalidArgument, "not a PEM certificate");
    }
    NL_TRY(const CertificateInfo info, io::read_certificate(certificate));
    acme::CertificateFacts out{.not_before = info.not_before, .not_after = info.not_after};
    for (const std::string& name : info.dns_names) {
        out.names.push_back(lower_case(name));
    }
    if (out.names.empty() && !info.common_name.empty()) {
        out.names.push_back(lower_case(info.common_name));
    }
    // DER prepends a zero byte if the high bit is set.
    Bytes serial = octets_of(X509_get0_serialNumber(read.get()));
    if (serial.empty() || static_cast<unsigned char>(serial.front()) >= 0x80U) {
        serial.insert(serial.begin(), '\0');
    }
    out.id = base64url_encode(octets_of(X509_get0_authority_key_id(read.get()))) + "." +
             base64url_encode(serial);
    return out;
}

bool AcmeKeys::key_matches_certificate(const std::string& certificate, const std::string& key) {
    const crypto::OpensslPtr<X509> read = first_certificate_in(certificate);
    const crypto::OpensslPtr<EVP_PKEY> own = p256_key_in(key);
    const bool belongs = read && own && X509_check_private_key(read.get(), own.get()) == 1;
    ERR_clear_error();
    return belongs;
}

}  // namespace nl::io
