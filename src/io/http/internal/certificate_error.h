#pragma once
// Explains whether a server certificate was rejected for its CA, names or dates. OpenSSL reports
// only "certificate verify failed".

#include "base/error.h"

#include <openssl/x509_vfy.h>

#include <string>

namespace nl::io::http::internal {

/// Describes a verification failure. Call it from the verify callback. `name` is the expected name,
/// and `name_fits` is true if the certificate has it.
Error describe_certificate_error(X509_STORE_CTX* store, const std::string& name, bool name_fits);

}  // namespace nl::io::http::internal
