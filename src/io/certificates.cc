#include "io/certificates.h"

#include "base/letters.h"
#include "crypto/openssl_ptr.h"

#include <fmt/format.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>

namespace nl::io {
namespace {

using Key = crypto::OpensslPtr<EVP_PKEY>;
using Certificate = crypto::OpensslPtr<X509>;
using Digest = crypto::OpensslPtr<EVP_MD_CTX>;
using Bio = crypto::OpensslPtr<BIO>;

constexpr long kDaySeconds = 24 * 3'600;
constexpr long kBackdateSeconds = kCertificateBackdate.ms() / 1'000;
constexpr std::size_t kSerialBytes = 16;
constexpr std::int64_t kDaysMax = 36'500;

Error problem(const std::string& what) {
    const unsigned long code = ERR_get_error();
    std::array<char, 256> text{};
    ERR_error_string_n(code, text.data(), text.size());
    ERR_clear_error();
    return {
        ErrorCode::InvalidArgument, code == 0 ? what : fmt::format("{}: {}", what, text.data())
    };
}

bool add_part(X509_NAME* name, const std::string& field, const std::string& value) {
    return value.empty() || X509_NAME_add_entry_by_txt(
                                name,
                                field.c_str(),
                                MBSTRING_UTF8,
                                reinterpret_cast<const unsigned char*>(value.data()),
                                static_cast<int>(value.size()),
                                -1,
                                0
                            ) == 1;
}

Result<void> extend(X509* certificate, X509* issuer, int nid, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
    if (extension == nullptr) {
        return std::unexpected(problem(fmt::format("invalid certificate extension value \"{}\"", value)));
    }
    X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return {};
}

Result<Certificate> begin(EVP_PKEY* key, const CertificateName& name, std::int64_t days) {
    if (days < 1 || days > kDaysMax) {
        return fail(ErrorCode::InvalidArgument, "days must be between 1 and {}", kDaysMax);
    }
    Certificate out(X509_new());
    X509_set_version(out.get(), 2);
    std::array<unsigned char, kSerialBytes> serial{};
    RAND_bytes(serial.data(), static_cast<int>(serial.size()));
    serial[0] &= 0x7f;
    BIGNUM* number = BN_bin2bn(serial.data(), static_cast<int>(serial.size()), nullptr);
    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(out.get()));
    char* digits = BN_bn2dec(number);
    const std::string common_name =
        name.with_serial ? fmt::format("{} {}", name.common_name, digits) : name.common_name;
    OPENSSL_free(digits);
    BN_free(number);
    X509_gmtime_adj(X509_getm_notBefore(out.get()), -kBackdateSeconds);
    X509_gmtime_adj(X509_getm_notAfter(out.get()), static_cast<long>(days) * kDaySeconds);
    X509_set_pubkey(out.get(), key);
    X509_NAME* subject = X509_get_subject_name(out.get());
    for (const auto& [field, value] : name.parts) {
        if (!add_part(subject, field, value)) {
            return std::unexpected(
                problem(fmt::format("invalid certificate subject field {} \"{}\"", field, value))
            );
        }
    }
    if (!add_part(subject, "CN", common_name)) {
        return std::unexpected(problem(fmt::format("invalid certificate common name \"{}\"", common_name)));
    }
    return out;
}

/// What is written to a stream in memory.
template <class Write>
std::string memory_text(Write write) {
    const Bio bio(BIO_new(BIO_s_mem()));
    write(bio.get());
    char* data = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &data);
    return {data, static_cast<std::size_t>(size)};
}

/// "CN=x,O=Acme,C=DE", with all fields in capitals as Go writes them.
std::string whole_name(const X509_NAME* name) {
    return memory_text([&](BIO* bio) {
        for (int i = X509_NAME_entry_count(name) - 1; i >= 0; --i) {
            const X509_NAME_ENTRY* part = X509_NAME_get_entry(name, i);
            const std::string field =
                upper_case(OBJ_nid2sn(OBJ_obj2nid(X509_NAME_ENTRY_get_object(part))));
            BIO_printf(bio, "%s=", field.c_str());
            ASN1_STRING_print_ex(bio, X509_NAME_ENTRY_get_data(part), ASN1_STRFLGS_RFC2253);
            BIO_puts(bio, i > 0 ? "," : "");
        }
    });
}

std::string private_text(EVP_PKEY* key) {
    return memory_text([&](BIO* bio) {
        PEM_write_bio_PrivateKey(bio, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
}

PemPair written(X509* certificate, EVP_PKEY* key) {
    return {
        memory_text([&](BIO* bio) { PEM_write_bio_X509(bio, certificate); }),
        key == nullptr ? "" : private_text(key)
    };
}

/// OpenSSL would ask at the terminal for the password of a text that says it is encrypted.
int no_password(char*, int, int, void*) {
    return -1;
}

Key parse_private_key(const std::string& text) {
    const Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    return Key(PEM_read_bio_PrivateKey(bio.get(), nullptr, no_password, nullptr));
}

Result<Key> key_to_certify(const LeafRequest& request) {
    if (!request.public_key) {
        return Key(EVP_EC_gen("P-256"));
    }
    const std::string& text = *request.public_key;
    const Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    Key out(PEM_read_bio_PUBKEY(bio.get(), nullptr, no_password, nullptr));
    if (!out || EVP_PKEY_is_a(out.get(), "EC") != 1 || EVP_PKEY_get_bits(out.get()) != 256) {
        ERR_clear_error();
        return fail(ErrorCode::InvalidArgument, "not a PEM-encoded P-256 public key");
    }
    return out;
}

const unsigned char* unsigned_bytes(BytesView bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

Result<Certificate> parse_certificate(const std::string& text) {
    const Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    Certificate out(PEM_read_bio_X509(bio.get(), nullptr, no_password, nullptr));
    if (!out) {
        return std::unexpected(problem("not a PEM certificate"));
    }
    return out;
}

std::string common_name(const X509_NAME* name) {
    const int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
    if (at < 0) {
        return "";
    }
    unsigned char* text = nullptr;
    const int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
    std::string out(
        reinterpret_cast<const char*>(text), size > 0 ? static_cast<std::size_t>(size) : 0
    );
    OPENSSL_free(text);
    return out;
}

WallTime time_of(const ASN1_TIME* time) {
    std::tm parts{};
    ASN1_TIME_to_tm(time, &parts);
    // "No expiry" is written as the year 9999 (RFC 5280), which nanoseconds cannot hold.
    constexpr std::int64_t kLatest = 9'000'000'000;
    return WallTime{std::clamp<std::int64_t>(timegm(&parts), 0, kLatest) * 1'000'000'000};
}

std::string string_of(const ASN1_STRING* text) {
    return {
        reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
        static_cast<std::size_t>(ASN1_STRING_length(text))
    };
}

std::string address_of(const ASN1_OCTET_STRING* bytes) {
    const unsigned char* at = ASN1_STRING_get0_data(bytes);
    std::string out;
    if (ASN1_STRING_length(bytes) == 4) {
        return fmt::format("{}.{}.{}.{}", at[0], at[1], at[2], at[3]);
    }
    for (int i = 0; i + 1 < ASN1_STRING_length(bytes); i += 2) {
        out += fmt::format("{}{:x}", i == 0 ? "" : ":", at[i] * 256 + at[i + 1]);
    }
    return out;
}

}  // namespace

Result<PemPair> make_authority(const AuthorityRequest& request) {
    const Key key(EVP_EC_gen("P-256"));
    NL_TRY(const Certificate ca, begin(key.get(), request.name, request.days));
    if (request.ignores_clock) {
        ASN1_TIME_set_string_X509(X509_getm_notBefore(ca.get()), "19700101000000Z");
        ASN1_TIME_set_string_X509(X509_getm_notAfter(ca.get()), "22000101000000Z");
    }
    X509_set_issuer_name(ca.get(), X509_get_subject_name(ca.get()));
    NL_TRY_VOID(extend(ca.get(), ca.get(), NID_basic_constraints, "critical,CA:TRUE"));
    NL_TRY_VOID(
        extend(ca.get(), ca.get(), NID_key_usage, "critical,digitalSignature,keyCertSign,cRLSign")
    );
    NL_TRY_VOID(extend(ca.get(), ca.get(), NID_subject_key_identifier, "hash"));
    NL_TRY_VOID(extend(ca.get(), ca.get(), NID_authority_key_identifier, "keyid:always"));
    if (!request.permitted_domains.empty()) {
        std::string names = "critical";
        for (const std::string& domain : request.permitted_domains) {
            names += ",permitted;DNS:" + domain;
        }
        NL_TRY_VOID(extend(ca.get(), ca.get(), NID_name_constraints, names));
    }
    if (X509_sign(ca.get(), key.get(), EVP_sha256()) == 0) {
        return std::unexpected(problem("the certificate cannot be signed"));
    }
    return written(ca.get(), key.get());
}

Result<PemPair> make_leaf(const LeafRequest& request, const PemPair& authority) {
    NL_TRY(const Certificate ca, parse_certificate(authority.certificate));
    const Bio bio(BIO_new_mem_buf(authority.key.data(), static_cast<int>(authority.key.size())));
    const Key ca_key(PEM_read_bio_PrivateKey(bio.get(), nullptr, nullptr, nullptr));
    if (!ca_key || X509_check_private_key(ca.get(), ca_key.get()) != 1) {
        return std::unexpected(problem("the CA key does not match the CA certificate"));
    }
    NL_TRY(const Key key, key_to_certify(request));
    NL_TRY(const Certificate leaf, begin(key.get(), request.name, request.days));
    if (request.lifetime) {
        X509_gmtime_adj(X509_getm_notAfter(leaf.get()), request.lifetime->ms() / 1'000);
    }
    X509_set_issuer_name(leaf.get(), X509_get_subject_name(ca.get()));
    NL_TRY_VOID(extend(leaf.get(), ca.get(), NID_basic_constraints, "critical,CA:FALSE"));
    NL_TRY_VOID(
        extend(leaf.get(), ca.get(), NID_key_usage, "critical,digitalSignature,keyEncipherment")
    );
    std::string usage;
    usage += request.for_server ? "serverAuth" : "";
    usage += request.for_client ? (usage.empty() ? "clientAuth" : ",clientAuth") : "";
    NL_TRY_VOID(extend(leaf.get(), ca.get(), NID_ext_key_usage, usage));
    NL_TRY_VOID(extend(leaf.get(), ca.get(), NID_subject_key_identifier, "hash"));
    NL_TRY_VOID(extend(leaf.get(), ca.get(), NID_authority_key_identifier, "keyid"));
    std::string names;
    for (const std::string& name : request.dns_names) {
        names += fmt::format("{}DNS:{}", names.empty() ? "" : ",", name);
    }
    for (const std::string& address : request.ip_addresses) {
        names += fmt::format("{}IP:{}", names.empty() ? "" : ",", address);
    }
    if (!names.empty()) {
        NL_TRY_VOID(extend(leaf.get(), ca.get(), NID_subject_alt_name, names));
    }
    if (X509_sign(leaf.get(), ca_key.get(), EVP_sha256()) == 0) {
        return std::unexpected(problem("the certificate cannot be signed"));
    }
    return written(leaf.get(), request.public_key ? nullptr : key.get());
}

Result<std::string> cross_sign(const std::string& successor, const PemPair& predecessor) {
    NL_TRY(const Certificate copy, parse_certificate(successor));
    NL_TRY(const Certificate issuer, parse_certificate(predecessor.certificate));
    const Key key = parse_private_key(predecessor.key);
    X509_set_issuer_name(copy.get(), X509_get_subject_name(issuer.get()));
    const int old_issuer = X509_get_ext_by_NID(copy.get(), NID_authority_key_identifier, -1);
    X509_EXTENSION_free(X509_delete_ext(copy.get(), old_issuer));
    NL_TRY_VOID(extend(copy.get(), issuer.get(), NID_authority_key_identifier, "keyid"));
    if (!key || X509_sign(copy.get(), key.get(), EVP_sha256()) == 0) {
        return std::unexpected(problem("the certificate cannot be signed"));
    }
    return written(copy.get(), nullptr).certificate;
}

std::vector<std::string> split_certificates(const std::string& text) {
    std::vector<std::string> out;
    const Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    while (const Certificate one{PEM_read_bio_X509(bio.get(), nullptr, no_password, nullptr)}) {
        out.push_back(written(one.get(), nullptr).certificate);
    }
    ERR_clear_error();
    return out;
}

KeyPair make_key_pair() {
    const Key key(EVP_EC_gen("P-256"));
    return {private_text(key.get()), memory_text([&](BIO* bio) {
                PEM_write_bio_PUBKEY(bio, key.get());
            })};
}

Result<Bytes> sign_text(const std::string& private_key, BytesView text) {
    const Key key = parse_private_key(private_key);
    const Digest digest(EVP_MD_CTX_new());
    std::size_t size = key ? static_cast<std::size_t>(EVP_PKEY_get_size(key.get())) : 0;
    Bytes out(size, '\0');
    auto* into = reinterpret_cast<unsigned char*>(out.data());
    if (!key || EVP_DigestSignInit(digest.get(), nullptr, EVP_sha256(), nullptr, key.get()) != 1 ||
        EVP_DigestSign(digest.get(), into, &size, unsigned_bytes(text), text.size()) != 1) {
        return std::unexpected(problem("the private key is invalid or cannot be used for signing"));
    }
    out.resize(size);
    return out;
}

Result<void> check_signed(
    const std::string& authority,
    const std::string& certificate,
    BytesView text,
    BytesView signature
) {
    NL_TRY(const Certificate ca, parse_certificate(authority));
    NL_TRY(const Certificate leaf, parse_certificate(certificate));
    const Digest digest(EVP_MD_CTX_new());
    const bool is_ours = X509_verify(leaf.get(), X509_get0_pubkey(ca.get())) == 1;
    const bool is_signed =
        is_ours &&
        EVP_DigestVerifyInit(
            digest.get(), nullptr, EVP_sha256(), nullptr, X509_get0_pubkey(leaf.get())
        ) == 1 &&
        EVP_DigestVerify(
            digest.get(),
            unsigned_bytes(signature),
            signature.size(),
            unsigned_bytes(text),
            text.size()
        ) == 1;
    // Left there, they would be taken for those of this thread's next TLS connection.
    ERR_clear_error();
    if (!is_signed) {
        return fail(
            ErrorCode::PermissionDenied,
            "{}",
            is_ours ? "the signature does not match the certificate's key"
                    : "the certificate was issued by a different CA"
        );
    }
    return {};
}

Result<PinnedCertificate> pin_certificate(const std::string& text) {
    NL_TRY(const Certificate found, parse_certificate(text));
    std::array<char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    X509_digest(found.get(), EVP_sha256(), reinterpret_cast<unsigned char*>(digest.data()), &size);
    return PinnedCertificate{
        written(found.get(), nullptr).certificate, "sha256:" + hex_encode({digest.data(), size})
    };
}

Result<PemPair> make_challenge_certificate(const std::string& name, const std::string& digest) {
    // Both become a line of OpenSSL's configuration language.
    if (digest.size() != 64 || digest.find_first_not_of("0123456789abcdef") != std::string::npos ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") != std::string::npos) {
        return fail(ErrorCode::InvalidArgument, "an ACME challenge certificate requires a valid host name and SHA-256 digest");
    }
    const Key key(EVP_EC_gen("P-256"));
    NL_TRY(const Certificate own, begin(key.get(), {.common_name = "ACME challenge"}, 7));
    X509_set_issuer_name(own.get(), X509_get_subject_name(own.get()));
    NL_TRY_VOID(extend(own.get(), own.get(), NID_subject_alt_name, "DNS:" + name));
    // acmeIdentifier, an octet string of 32 bytes.
    const std::string value = "critical,DER:0420" + digest;
    X509_EXTENSION* identifier =
        X509V3_EXT_nconf(nullptr, nullptr, "1.3.6.1.5.5.7.1.31", value.c_str());
    const bool is_added = identifier != nullptr && X509_add_ext(own.get(), identifier, -1) == 1;
    X509_EXTENSION_free(identifier);
    if (!is_added || X509_sign(own.get(), key.get(), EVP_sha256()) == 0) {
        return std::unexpected(problem("the certificate cannot be signed"));
    }
    return written(own.get(), key.get());
}

Result<CertificateInfo> read_certificate(const std::string& text) {
    NL_TRY(const Certificate found, parse_certificate(text));
    CertificateInfo out;
    BIGNUM* serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(found.get()), nullptr);
    char* digits = BN_bn2dec(serial);
    out.serial = digits;
    OPENSSL_free(digits);
    BN_free(serial);
    out.issuer = common_name(X509_get_issuer_name(found.get()));
    out.common_name = common_name(X509_get_subject_name(found.get()));
    out.subject = whole_name(X509_get_subject_name(found.get()));
    out.not_before = time_of(X509_get0_notBefore(found.get()));
    out.not_after = time_of(X509_get0_notAfter(found.get()));
    out.is_authority = X509_check_ca(found.get()) == 1;
    using Names = crypto::OpensslPtr<GENERAL_NAMES>;
    const Names names(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(found.get(), NID_subject_alt_name, nullptr, nullptr)
    ));
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type == GEN_DNS) {
            out.dns_names.push_back(string_of(name->d.dNSName));
        } else if (name->type == GEN_IPADD) {
            out.ip_addresses.push_back(address_of(name->d.iPAddress));
        }
    }
    using Constraints = crypto::OpensslPtr<NAME_CONSTRAINTS>;
    const Constraints constraints(static_cast<NAME_CONSTRAINTS*>(
        X509_get_ext_d2i(found.get(), NID_name_constraints, nullptr, nullptr)
    ));
    for (int i = 0; constraints && i < sk_GENERAL_SUBTREE_num(constraints->permittedSubtrees);
         ++i) {
        const GENERAL_NAME* name =
            sk_GENERAL_SUBTREE_value(constraints->permittedSubtrees, i)->base;
        if (name->type == GEN_DNS) {
            out.permitted_domains.push_back(string_of(name->d.dNSName));
        }
    }
    return out;
}

}  // namespace nl::io
