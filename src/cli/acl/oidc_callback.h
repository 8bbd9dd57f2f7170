#pragma once
// Where a browser comes back to from an identity provider: a small server on this machine that
// lives for one login. Source: RFC 8252, 7.3; OpenID Connect Core 1.0, 3.1.2.5.

#include "base/error.h"
#include "base/time.h"

#include <memory>
#include <string>

namespace nl::cli {

struct OidcCallback {
    std::string code;
    std::string state;
    /// Whom the browser comes from, if the provider says it.
    std::string issuer;
};

class OidcCallbackServer {
public:
    /// `address`: "localhost:4649"; port 0 takes a free one. Errors: Unavailable, InvalidArgument.
    static Result<std::unique_ptr<OidcCallbackServer>> open(const std::string& address);
    OidcCallbackServer(const OidcCallbackServer&) = delete;
    OidcCallbackServer& operator=(const OidcCallbackServer&) = delete;
    ~OidcCallbackServer();

    /// What the provider must allow.
    const std::string& redirect_uri() const;
    /// Waits for the browser. Whoever comes with another state than `state` (if that is known) is
    /// sent away. Errors: PermissionDenied, in the provider's words; Timeout.
    Result<OidcCallback> wait(const std::string& state, Duration patience);

private:
    struct Core;
    explicit OidcCallbackServer(std::unique_ptr<Core> core);
    std::unique_ptr<Core> core_;
};

}  // namespace nl::cli
