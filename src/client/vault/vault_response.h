#pragma once
// Classifies Vault HTTP API responses for retries, and produces error messages with suggested
// fixes. Pure.

#include "base/time.h"
#include "client/types/vault_call.h"
#include "expr/dyn.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::client {

enum class VaultOutcome : unsigned char {
    Good,
    /// Not reachable, sealed or overloaded: the same request may succeed later.
    Away,
    /// The path does not exist (404).
    Missing,
    /// Vault rejected the request.
    Refused,
};

struct VaultResponse {
    VaultOutcome verdict{};
    /// The response's JSON, or nil if there is none.
    expr::Dyn body;
    /// An error message without secrets, or "" on success.
    std::string why;
};

/// Parses a response and redacts `secrets` from its error, which may echo the request.
VaultResponse parse_vault_response(
    std::string_view cluster, const VaultDone& done, const std::vector<std::string_view>& secrets
);

/// A token from a login or renewal response.
struct VaultAuth {
    std::string token;
    /// The token's lease duration. Zero means that the token does not expire.
    Duration lease;
    bool renewable{};
};
/// Extracts the token from a response. It is empty if the response has none.
VaultAuth read_vault_auth(const expr::Dyn& body);

/// A field of an object; nil where it is missing.
expr::Dyn dyn_field(const expr::Dyn& object, std::string_view name);
/// Reads a field as a duration in seconds.
Duration dyn_seconds(const expr::Dyn& object, std::string_view name);

}  // namespace nl::client
