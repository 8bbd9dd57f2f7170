#pragma once
// Logins in a browser that have begun and wait for the user to come back from the provider. A
// value: the time comes in. It lives on the leader that made the address, so a login that a change
// of leader interrupts is begun anew. Source: OpenID Connect Core 1.0, 3.1; RFC 7636.

#include "base/time.h"

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace nl::api {

struct BegunLogin {
    std::string client_nonce;
    std::string method;
    std::string redirect_uri;
    std::string state;
    /// Of PKCE; "" without it.
    std::string verifier;
    Instant begun;
};

class LoginMemory {
public:
    /// At the bound the oldest goes.
    static constexpr std::size_t kLoginsMax = 4096;
    /// How long a user may take at the provider, and how long it is remembered that one took
    /// longer.
    static constexpr Duration kTimeToLogIn = minutes(5);
    static constexpr Duration kRemembered = minutes(10);

    /// The login kept for its nonce: this one, or one that was there.
    const BegunLogin& remember(BegunLogin login);
    std::optional<BegunLogin> take(std::string_view client_nonce, Instant now);
    std::size_t size() const { return by_nonce_.size(); }

private:
    void forget_old(Instant now);

    std::map<std::string, BegunLogin, std::less<>> by_nonce_;
    std::multimap<Instant, std::string> by_age_;
};

}  // namespace nl::api
