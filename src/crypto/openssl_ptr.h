#pragma once
// Owns an object of OpenSSL.

#include <openssl/param_build.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>

namespace nl::crypto {

struct OpensslDeleter {
    void operator()(ASN1_OBJECT* object) const { ASN1_OBJECT_free(object); }
    void operator()(ASN1_TIME* object) const { ASN1_TIME_free(object); }
    void operator()(BIGNUM* object) const { BN_free(object); }
    void operator()(BIO* object) const { BIO_free_all(object); }
    void operator()(ECDSA_SIG* object) const { ECDSA_SIG_free(object); }
    void operator()(EVP_CIPHER_CTX* object) const { EVP_CIPHER_CTX_free(object); }
    void operator()(EVP_MD_CTX* object) const { EVP_MD_CTX_free(object); }
    void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
    void operator()(EVP_PKEY_CTX* object) const { EVP_PKEY_CTX_free(object); }
    void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
    void operator()(NAME_CONSTRAINTS* object) const { NAME_CONSTRAINTS_free(object); }
    void operator()(OSSL_PARAM* object) const { OSSL_PARAM_free(object); }
    void operator()(OSSL_PARAM_BLD* object) const { OSSL_PARAM_BLD_free(object); }
    void operator()(SSL* object) const { SSL_free(object); }
    void operator()(SSL_CTX* object) const { SSL_CTX_free(object); }
    void operator()(X509* object) const { X509_free(object); }
    void operator()(X509_REQ* object) const { X509_REQ_free(object); }
};

template <class T>
using OpensslPtr = std::unique_ptr<T, OpensslDeleter>;

}  // namespace nl::crypto
