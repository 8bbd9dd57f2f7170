#pragma once
// What a login asks of an identity provider, as outcomes that go on with the answer: its metadata,
// its keys, tokens for a code, and what it knows of the user. Internal to api. Every error names
// the setting whose address or value did not do. Source: OpenID Connect Discovery 1.0; OpenID
// Connect Core 1.0, 3.1.3 and 5.3; RFC 6749, 4.1.3.

#include "api/context.h"
#include "api/outcome.h"
#include "model/acl.h"
#include "policy/foreign_token.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::api {

template <class T>
using Then = std::function<Outcome(const Context&, Result<T>)>;

using LoginConfig = std::shared_ptr<const model::ACLAuthMethodConfig>;
using LoginToken = std::shared_ptr<const policy::ForeignToken>;

struct Provider {
    std::string authorization_endpoint;
    std::string token_endpoint;
    std::string user_info_endpoint;
    std::string keys;
    /// It says who it is when it sends the browser back (RFC 9207).
    bool names_itself = false;
    /// It takes a client's secret in the body only.
    bool wants_secret_in_body = false;
};
/// At OIDCDiscoveryURL.
Outcome find_provider(const LoginConfig& config, Then<Provider> then);

/// Whether the keys of a JWT method made the token: JWTValidationPubKeys, else those at JWKSURL,
/// else the provider's.
Outcome verify_login_token(
    const Context& context, const LoginConfig& config, LoginToken token, Then<void> then
);
/// The same with the provider's keys, for an id token.
Outcome verify_id_token(
    const LoginConfig& config, const Provider& provider, LoginToken token, Then<void> then
);

struct CodeExchange {
    std::string code;
    BegunLogin login;
    /// Instead of the secret; "" without one.
    std::string assertion;
};
struct ProviderTokens {
    std::string id_token;
    std::string access_token;
};
Outcome exchange_code(
    const LoginConfig& config,
    const Provider& provider,
    const CodeExchange& exchange,
    Then<ProviderTokens> then
);

/// The claims of the userinfo endpoint, which must be about `subject`.
Outcome ask_user_info(
    const LoginConfig& config,
    const Provider& provider,
    const std::string& access_token,
    std::string subject,
    Then<ValueMap> then
);

/// As application/x-www-form-urlencoded, in the order given.
std::string form_text(const std::vector<NameValue>& fields);

}  // namespace nl::api
