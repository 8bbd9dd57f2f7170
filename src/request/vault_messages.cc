#include "request/vault_messages.h"

#include <algorithm>
#include <array>

namespace nl::request {

ErrorReason reason_of_vault_setup_error(std::string_view message) {
    return message.contains("jwks URL") ? ErrorReason::JwksUnreachable : ErrorReason::None;
}

std::string_view vault_login_advice(std::string_view why) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 11> kAdvice{{
        {"could not be found",
         "create the role in Vault, or set another role in the job's vault block"},
        {"audience", "one of the role's bound_audiences must be in the identity's aud"},
        {"expired", "the clocks of the servers and of Vault differ by more than a minute"},
        {"not before", "the clocks of the servers and of Vault differ by more than a minute"},
        {"(nbf)", "the clocks of the servers and of Vault differ by more than a minute"},
        {"issued at", "the clocks of the servers and of Vault differ by more than a minute"},
        {"(iat)", "the clocks of the servers and of Vault differ by more than a minute"},
        {"signature", "the auth method's jwks_url must point to this cluster's keys"},
        {"keyset", "the auth method's jwks_url must point to this cluster's keys"},
        {"permission denied",
         "check that the JWT auth method is mounted at jwt_auth_backend_path; `setup vault` "
         "creates it"},
        {"not found in token", "the role requires a claim that the identity does not have"},
    }};
    const auto* at = std::ranges::find_if(kAdvice, [&](const auto& one) {
        return why.find(one.first) != std::string_view::npos;
    });
    return at == kAdvice.end() ? std::string_view() : at->second;
}

}  // namespace nl::request
