#pragma once
// What the servers show an identity provider instead of a client secret: a short token that they
// sign themselves. Pure: keys, time and id come in. Source: RFC 7523; OpenID Connect Core 1.0, 9;
// Nomad's OIDCClientAssertion.

#include "base/error.h"
#include "base/time.h"
#include "model/acl.h"
#include "policy/keyring.h"

#include <string>

namespace nl::policy {

struct AssertionKeys {
    /// For the source "nomad"; null if there is none.
    const RootKey* root = nullptr;
    /// For "private_key": PEM of the key, and of the certificate if the method has one.
    std::string key_pem;
    std::string certificate_pem;
};

/// Errors: FailedPrecondition, naming the setting that does not fit.
Result<std::string> client_assertion(
    const model::ACLAuthMethodConfig& config,
    const AssertionKeys& keys,
    const std::string& id,
    WallTime now
);

}  // namespace nl::policy
