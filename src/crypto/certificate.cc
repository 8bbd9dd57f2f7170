#include "crypto/certificate.h"

#include "crypto/openssl_ptr.h"

#include <openssl/bio.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <cstdint>
#include <memory>
#include <optional>

namespace nl::crypto {
namespace {

constexpr std::int64_t kSecondsADay = 86'400;

/// Computes the difference from the epoch, to avoid time zone conversion.
std::optional<WallTime> wall_time_of(const ASN1_TIME* at) {
    const OpensslPtr<ASN1_TIME> epoch(ASN1_TIME_set(nullptr, 0));
    int days = 0;
    int rest = 0;
    if (epoch == nullptr || ASN1_TIME_diff(&days, &rest, epoch.get(), at) != 1) {
        return std::nullopt;
    }
    return WallTime{(std::int64_t{days} * kSecondsADay + rest) * 1'000'000'000};
}

}  // namespace

Result<CertificateFacts> certificate_facts(BytesView pem) {
    const OpensslPtr<BIO> source(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    const OpensslPtr<X509> certificate(
        source == nullptr ? nullptr : PEM_read_bio_X509(source.get(), nullptr, nullptr, nullptr)
    );
    if (certificate == nullptr) {
        return fail(ErrorCode::InvalidArgument, "not a PEM certificate");
    }
    const auto begins = wall_time_of(X509_get0_notBefore(certificate.get()));
    const auto ends = wall_time_of(X509_get0_notAfter(certificate.get()));
    if (!begins || !ends) {
        return fail(ErrorCode::InvalidArgument, "cannot parse the certificate's validity period");
    }
    return CertificateFacts{*begins, *ends, X509_check_ca(certificate.get()) > 0};
}

}  // namespace nl::crypto
