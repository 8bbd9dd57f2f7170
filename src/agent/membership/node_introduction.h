#pragma once
// Whether a node that the cluster does not know may register (server { client_introduction }). It
// shows a token that `node intro create` made. A node that is known shows its secret instead, which
// is not looked at here. Source: Nomad's documentation of client_introduction.

#include "agent/config/config.h"
#include "base/error.h"
#include "model/node.h"
#include "state/store.h"

#include <cstdint>
#include <string>

namespace nl::agent {

enum class Enforcement : std::uint8_t {
    /// Tokens are not looked at.
    None,
    /// Without a token a node may come; one that it shows must be right. Unless something is set.
    TokensOnly,
    /// The same, and the log names those without.
    Warn,
    Strict,
};

struct Introduction {
    Enforcement enforcement{Enforcement::TokensOnly};
    std::string region{"global"};
};

/// Errors: InvalidArgument for what the block does not know.
Result<Introduction> introduction_of(const Config& config);

/// Errors: PermissionDenied, with what mends it.
Result<void> check_introduction(
    const Introduction& rules,
    const state::Snapshot& state,
    const model::Node& node,
    const std::string& token,
    WallTime now
);

/// The token that a client shows: of NOMAD_CLIENT_INTRO_TOKEN, which leaves the environment, else
/// of the configuration, else of <state_dir>/intro_token.jwt. "" for none.
std::string introduction_token(const ClientConfig& config, const std::string& state_dir);

}  // namespace nl::agent
