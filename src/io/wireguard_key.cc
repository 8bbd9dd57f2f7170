#include "io/wireguard_key.h"

#include "crypto/openssl_ptr.h"

#include <openssl/evp.h>

#include <memory>

namespace nl::io {

Result<Bytes> wireguard_public_key(BytesView private_key) {
    const crypto::OpensslPtr<EVP_PKEY> key(EVP_PKEY_new_raw_private_key(
        EVP_PKEY_X25519,
        nullptr,
        reinterpret_cast<const unsigned char*>(private_key.data()),
        private_key.size()
    ));
    std::size_t size = private_key.size();
    Bytes out(size, '\0');
    if (!key || EVP_PKEY_get_raw_public_key(
                    key.get(), reinterpret_cast<unsigned char*>(out.data()), &size
                ) != 1) {
        return fail(ErrorCode::InvalidArgument, "the WireGuard private key is invalid");
    }
    return out;
}

}  // namespace nl::io
