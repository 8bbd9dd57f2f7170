#pragma once
// Keys and certificates, as orders need them. An interface, because making a key and signing with
// one take chance, which nothing pure has. Keys are ECDSA P-256; keys and certificates are PEM.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

#include <string>
#include <vector>

namespace nl::acme {

struct CertificateFacts {
    /// In lower case.
    std::vector<std::string> names{};
    WallTime not_before{};
    WallTime not_after{};
    /// As RFC 9773 4.1 names it; it begins with the dot where the issuer's key is not named.
    std::string id{};

    Duration life() const { return not_after - not_before; }
};

class Keys {
public:
    /// 32 bytes each.
    struct Point {
        Bytes x;
        Bytes y;
    };

    Keys() = default;
    Keys(const Keys&) = delete;
    Keys& operator=(const Keys&) = delete;
    virtual ~Keys() = default;

    virtual std::string make_key() = 0;
    // Errors: InvalidArgument: it is no such key, or no certificate.
    virtual Result<Point> public_point(const std::string& key) = 0;
    /// ES256 (RFC 7518 3.4).
    virtual Result<Bytes> sign(const std::string& key, BytesView message) = 0;
    /// PKCS #10 in DER.
    virtual Result<Bytes> signing_request(const std::string& key, const std::string& name) = 0;
    virtual Result<CertificateFacts> read_certificate(const std::string& certificate) = 0;
    virtual bool belong_together(const std::string& certificate, const std::string& key) = 0;
};

}  // namespace nl::acme
