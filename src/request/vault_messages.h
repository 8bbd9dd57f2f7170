#pragma once
// The messages of Vault, which only this file reads.

#include "base/error_reason.h"

#include <string_view>

namespace nl::request {

/// Returns JwksUnreachable or None for Vault's refusal to configure an auth method.
ErrorReason reason_of_vault_setup_error(std::string_view message);

/// Returns a suggested fix for a rejected login, or "" if none is known.
std::string_view vault_login_advice(std::string_view why);

}  // namespace nl::request
