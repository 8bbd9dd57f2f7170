#include "crypto/signatures.h"

#include "base/check.h"
#include "crypto/openssl_ptr.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/sha.h>
#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>
#include <string>

namespace nl::crypto {
namespace {

using EvpKey = OpensslPtr<EVP_PKEY>;
using EvpKeyContext = OpensslPtr<EVP_PKEY_CTX>;
using EvpDigest = OpensslPtr<EVP_MD_CTX>;
using BigNumber = OpensslPtr<BIGNUM>;
using MemoryText = OpensslPtr<BIO>;
using X509Certificate = OpensslPtr<X509>;
using ParamBuild = OpensslPtr<OSSL_PARAM_BLD>;
using Params = OpensslPtr<OSSL_PARAM>;

/// Shorter RSA keys are insecure and are rejected.
constexpr int kRsaBitsMin = 1024;

enum class Family : unsigned char { Pkcs1, Pss, Ecdsa, Ed25519, Hmac };
struct Algorithm {
    std::string_view name;
    Family family;
    const EVP_MD* (*digest)();
    /// For ECDSA, the curve name and the size of each half of a signature.
    const char* curve = "";
    std::size_t half = 0;
};
constexpr std::array kAlgorithms{
    Algorithm{"RS256", Family::Pkcs1, EVP_sha256},
    Algorithm{"RS384", Family::Pkcs1, EVP_sha384},
    Algorithm{"RS512", Family::Pkcs1, EVP_sha512},
    Algorithm{"PS256", Family::Pss, EVP_sha256},
    Algorithm{"PS384", Family::Pss, EVP_sha384},
    Algorithm{"PS512", Family::Pss, EVP_sha512},
    Algorithm{"ES256", Family::Ecdsa, EVP_sha256, "prime256v1", 32},
    Algorithm{"ES384", Family::Ecdsa, EVP_sha384, "secp384r1", 48},
    Algorithm{"ES512", Family::Ecdsa, EVP_sha512, "secp521r1", 66},
    Algorithm{"EdDSA", Family::Ed25519, nullptr},
    Algorithm{"HS256", Family::Hmac, EVP_sha256},
    Algorithm{"HS384", Family::Hmac, EVP_sha384},
    Algorithm{"HS512", Family::Hmac, EVP_sha512},
};

const Algorithm* find_algorithm(std::string_view name) {
    const auto* found = std::ranges::find(kAlgorithms, name, &Algorithm::name);
    return found == kAlgorithms.end() ? nullptr : found;
}

const unsigned char* raw(BytesView data) {
    return reinterpret_cast<const unsigned char*>(data.data());
}
unsigned char* raw(Bytes& data) {
    return reinterpret_cast<unsigned char*>(data.data());
}

/// Restores the line breaks that OpenSSL requires, which PEM often loses in JSON or environment
/// variables. Other text is returned unchanged.
std::string in_lines(std::string_view text) {
    constexpr std::string_view kDashes = "-----";
    constexpr std::size_t kLineChars = 64;
    std::string out;
    while (true) {
        const std::size_t begin = text.find("-----BEGIN ");
        const std::size_t label_end =
            begin == text.npos ? begin : text.find(kDashes, begin + kDashes.size());
        const std::size_t end =
            label_end == text.npos ? label_end : text.find("-----END ", label_end);
        const std::size_t tail = end == text.npos ? end : text.find(kDashes, end + kDashes.size());
        if (tail == text.npos) {
            return out.empty() ? std::string(text) : out;
        }
        const std::size_t body = label_end + kDashes.size();
        out += text.substr(begin, body - begin);
        out += '\n';
        const std::string_view inner = text.substr(body, end - body);
        if (inner.find(':') != inner.npos) {
            // The block has headers, as encrypted keys do.
            out += inner.substr(std::min(inner.find_first_not_of("\r\n"), inner.size()));
        } else {
            std::size_t column = 0;
            for (const char c : inner) {
                if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
                    continue;
                }
                out += c;
                if (++column % kLineChars == 0) {
                    out += '\n';
                }
            }
            out += column % kLineChars == 0 ? "" : "\n";
        }
        out += text.substr(end, tail + kDashes.size() - end);
        out += '\n';
        text.remove_prefix(tail + kDashes.size());
    }
}

MemoryText text_of(const std::string& lines) {
    return MemoryText(BIO_new_mem_buf(lines.data(), static_cast<int>(lines.size())));
}

/// Clears OpenSSL's error queue, so that this failure is not reported with a later one.
std::unexpected<Error> invalid_key_error(std::string_view why) {
    ERR_clear_error();
    return fail(ErrorCode::InvalidArgument, "{}", why);
}

Result<Bytes> der_of(const EvpKey& key) {
    if (key == nullptr) {
        return invalid_key_error("invalid public key parameters");
    }
    const int kind = EVP_PKEY_get_base_id(key.get());
    if (kind == EVP_PKEY_RSA && EVP_PKEY_get_bits(key.get()) < kRsaBitsMin) {
        return fail(ErrorCode::InvalidArgument, "the RSA key is shorter than {} bits", kRsaBitsMin);
    }
    if (kind != EVP_PKEY_RSA && kind != EVP_PKEY_EC && kind != EVP_PKEY_ED25519) {
        return invalid_key_error("unsupported key type; use RSA, ECDSA or Ed25519");
    }
    unsigned char* der = nullptr;
    const int size = i2d_PUBKEY(key.get(), &der);
    NL_ASSERT(size > 0);
    Bytes out(reinterpret_cast<const char*>(der), static_cast<std::size_t>(size));
    OPENSSL_free(der);
    return out;
}

EvpKey key_from(const char* kind, const ParamBuild& build) {
    const Params params(OSSL_PARAM_BLD_to_param(build.get()));
    const EvpKeyContext maker(EVP_PKEY_CTX_new_from_name(nullptr, kind, nullptr));
    EVP_PKEY* key = nullptr;
    if (EVP_PKEY_fromdata_init(maker.get()) != 1 ||
        EVP_PKEY_fromdata(maker.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get()) != 1) {
        return {};
    }
    return EvpKey(key);
}

/// Returns true if the key type matches the algorithm. A mismatched key must never be tried.
bool is_for(const EVP_PKEY* key, const Algorithm& algorithm) {
    const int kind = EVP_PKEY_get_base_id(key);
    if (algorithm.family == Family::Ecdsa) {
        std::array<char, 32> curve{};
        return kind == EVP_PKEY_EC &&
               EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1 &&
               std::string_view(curve.data()) == algorithm.curve;
    }
    return algorithm.family == Family::Ed25519 ? kind == EVP_PKEY_ED25519
           : algorithm.family != Family::Hmac  ? kind == EVP_PKEY_RSA
                                               : false;
}

/// Converts a concatenated r and s to the DER form that OpenSSL verifies. Returns "" if the length
/// is wrong.
Bytes ecdsa_structure(BytesView signature, std::size_t half) {
    if (signature.size() != 2 * half) {
        return {};
    }
    const OpensslPtr<ECDSA_SIG> parts(ECDSA_SIG_new());
    ECDSA_SIG_set0(
        parts.get(),
        BN_bin2bn(raw(signature), static_cast<int>(half), nullptr),
        BN_bin2bn(raw(signature.substr(half)), static_cast<int>(half), nullptr)
    );
    unsigned char* der = nullptr;
    const int size = i2d_ECDSA_SIG(parts.get(), &der);
    NL_ASSERT(size > 0);
    Bytes out(reinterpret_cast<const char*>(der), static_cast<std::size_t>(size));
    OPENSSL_free(der);
    return out;
}

WallTime time_of(const ASN1_TIME* time) {
    std::tm parts{};
    ASN1_TIME_to_tm(time, &parts);
    return WallTime{static_cast<std::int64_t>(timegm(&parts)) * 1'000'000'000};
}

}  // namespace

bool is_signature_algorithm(std::string_view name) {
    const Algorithm* found = find_algorithm(name);
    return found != nullptr && found->family != Family::Hmac;
}

Result<Bytes> public_key_of_pem(std::string_view pem) {
    const std::string lines = in_lines(pem);
    const MemoryText text = text_of(lines);
    if (EvpKey key(PEM_read_bio_PUBKEY(text.get(), nullptr, nullptr, nullptr)); key != nullptr) {
        return der_of(key);
    }
    const MemoryText again = text_of(lines);
    const X509Certificate certificate(PEM_read_bio_X509(again.get(), nullptr, nullptr, nullptr));
    if (certificate == nullptr) {
        return invalid_key_error("no PEM public key or certificate found");
    }
    return der_of(EvpKey(X509_get_pubkey(certificate.get())));
}

Result<Bytes> rsa_public_key(const RsaPublic& key) {
    const auto number = [](BytesView bytes) {
        return BigNumber(BN_bin2bn(raw(bytes), static_cast<int>(bytes.size()), nullptr));
    };
    const BigNumber n = number(key.modulus);
    const BigNumber e = number(key.exponent);
    if (BN_is_zero(n.get()) || !BN_is_odd(e.get())) {
        return invalid_key_error("invalid RSA modulus or exponent");
    }
    const ParamBuild build(OSSL_PARAM_BLD_new());
    NL_ASSERT(OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_N, n.get()) == 1);
    NL_ASSERT(OSSL_PARAM_BLD_push_BN(build.get(), OSSL_PKEY_PARAM_RSA_E, e.get()) == 1);
    return der_of(key_from("RSA", build));
}

Result<Bytes> ec_public_key(std::string_view curve, BytesView x, BytesView y) {
    const std::string name = curve == "P-256"   ? "ES256"
                             : curve == "P-384" ? "ES384"
                             : curve == "P-521" ? "ES512"
                                                : "";
    const Algorithm* algorithm = find_algorithm(name);
    if (algorithm == nullptr || x.size() > algorithm->half || y.size() > algorithm->half) {
        return invalid_key_error(
            "unsupported elliptic curve or invalid coordinates; use P-256, P-384 or P-521"
        );
    }
    // An uncompressed point: 4, then both coordinates in full length.
    const Bytes point = '\x04' + Bytes(algorithm->half - x.size(), '\0') + Bytes(x) +
                        Bytes(algorithm->half - y.size(), '\0') + Bytes(y);
    const ParamBuild build(OSSL_PARAM_BLD_new());
    NL_ASSERT(
        OSSL_PARAM_BLD_push_utf8_string(
            build.get(), OSSL_PKEY_PARAM_GROUP_NAME, algorithm->curve, 0
        ) == 1
    );
    NL_ASSERT(
        OSSL_PARAM_BLD_push_octet_string(
            build.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()
        ) == 1
    );
    return der_of(key_from("EC", build));
}

Result<Bytes> ed25519_public_key(BytesView x) {
    return der_of(EvpKey(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, raw(x), x.size())));
}

bool verify_signature(
    std::string_view algorithm, BytesView public_key, BytesView message, BytesView signature
) {
    const Algorithm* with = find_algorithm(algorithm);
    const unsigned char* from = raw(public_key);
    const EvpKey key(d2i_PUBKEY(nullptr, &from, static_cast<long>(public_key.size())));
    if (with == nullptr || key == nullptr || !is_for(key.get(), *with)) {
        ERR_clear_error();
        return false;
    }
    const Bytes structure =
        with->family == Family::Ecdsa ? ecdsa_structure(signature, with->half) : Bytes(signature);
    const EvpDigest digest(EVP_MD_CTX_new());
    EVP_PKEY_CTX* options = nullptr;
    const EVP_MD* hash = with->digest != nullptr ? with->digest() : nullptr;
    bool is_genuine = EVP_DigestVerifyInit(digest.get(), &options, hash, nullptr, key.get()) == 1;
    if (is_genuine && with->family == Family::Pss) {
        is_genuine = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                     EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_AUTO) == 1;
    }
    is_genuine = is_genuine && !structure.empty() &&
                 EVP_DigestVerify(
                     digest.get(), raw(structure), structure.size(), raw(message), message.size()
                 ) == 1;
    ERR_clear_error();
    return is_genuine;
}

Result<Bytes> rsa_key_of_pem(std::string_view pem) {
    const std::string lines = in_lines(pem);
    const MemoryText text = text_of(lines);
    // Without this a key with a passphrase would ask for it on the terminal.
    const auto no_passphrase = [](char*, int, int, void*) { return 0; };
    const EvpKey key(PEM_read_bio_PrivateKey(text.get(), nullptr, no_passphrase, nullptr));
    if (key == nullptr || EVP_PKEY_get_base_id(key.get()) != EVP_PKEY_RSA) {
        return invalid_key_error(
            "no PEM RSA private key found, or the key is protected by a passphrase"
        );
    }
    unsigned char* der = nullptr;
    const int size = i2d_PrivateKey(key.get(), &der);
    NL_ASSERT(size > 0);
    Bytes out(reinterpret_cast<const char*>(der), static_cast<std::size_t>(size));
    OPENSSL_clear_free(der, static_cast<std::size_t>(size));
    return out;
}

Result<Bytes> sign_with(std::string_view algorithm, BytesView key, BytesView message) {
    const Algorithm* with = find_algorithm(algorithm);
    if (with == nullptr || (with->family != Family::Pkcs1 && with->family != Family::Hmac)) {
        return fail(ErrorCode::InvalidArgument, "unsupported algorithm \"{}\"", algorithm);
    }
    if (with->family == Family::Hmac) {
        const auto needed = static_cast<std::size_t>(EVP_MD_get_size(with->digest()));
        if (key.size() < needed) {
            return fail(
                ErrorCode::InvalidArgument,
                "invalid secret length for algorithm: \"{}\" must be at least {} bytes long",
                algorithm,
                needed
            );
        }
        Bytes out(needed, '\0');
        NL_ASSERT(
            HMAC(
                with->digest(),
                key.data(),
                static_cast<int>(key.size()),
                raw(message),
                message.size(),
                raw(out),
                nullptr
            ) != nullptr
        );
        return out;
    }
    const unsigned char* from = raw(key);
    const EvpKey own(d2i_AutoPrivateKey(nullptr, &from, static_cast<long>(key.size())));
    if (own == nullptr || EVP_PKEY_get_base_id(own.get()) != EVP_PKEY_RSA) {
        return invalid_key_error("not a valid RSA private key");
    }
    Bytes out(static_cast<std::size_t>(EVP_PKEY_get_size(own.get())), '\0');
    std::size_t size = out.size();
    const EvpDigest digest(EVP_MD_CTX_new());
    if (EVP_DigestSignInit(digest.get(), nullptr, with->digest(), nullptr, own.get()) != 1 ||
        EVP_DigestSign(digest.get(), raw(out), &size, raw(message), message.size()) != 1) {
        return invalid_key_error("the RSA key is too short for the algorithm");
    }
    out.resize(size);
    return out;
}

Result<Certificate> certificate_of_pem(std::string_view pem) {
    const std::string lines = in_lines(pem);
    const MemoryText text = text_of(lines);
    const X509Certificate certificate(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
    if (certificate == nullptr) {
        return invalid_key_error("no PEM certificate found");
    }
    unsigned char* der = nullptr;
    const int size = i2d_X509(certificate.get(), &der);
    NL_ASSERT(size > 0);
    Certificate out{
        .der = Bytes(reinterpret_cast<const char*>(der), static_cast<std::size_t>(size)),
        .not_before = time_of(X509_get0_notBefore(certificate.get())),
        .not_after = time_of(X509_get0_notAfter(certificate.get()))
    };
    OPENSSL_free(der);
    return out;
}

Bytes sha1_thumbprint(BytesView der) {
    Bytes out(SHA_DIGEST_LENGTH, '\0');
    SHA1(raw(der), der.size(), raw(out));
    return out;
}

}  // namespace nl::crypto
