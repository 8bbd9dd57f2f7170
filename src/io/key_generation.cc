#include "io/key_generation.h"

#include "base/check.h"
#include "crypto/openssl_ptr.h"

#include <openssl/evp.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <memory>

namespace nl::io {

Bytes generate_rsa_key() {
    constexpr std::size_t kBits = 2048;
    const crypto::OpensslPtr<EVP_PKEY> key(EVP_RSA_gen(kBits));
    NL_ASSERT(key != nullptr);
    const int size = i2d_PrivateKey(key.get(), nullptr);
    NL_ASSERT(size > 0);
    Bytes der(static_cast<std::size_t>(size), '\0');
    auto* to = reinterpret_cast<unsigned char*>(der.data());
    NL_ASSERT(i2d_PrivateKey(key.get(), &to) == size);
    return der;
}

}  // namespace nl::io
