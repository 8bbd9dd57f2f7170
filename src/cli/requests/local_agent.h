#pragma once
// Lets commands discover the agent that `install` set up on this machine.

#include "cli/environment.h"
#include "cli/requests/connection.h"
#include "install/paths.h"

#include <string>

namespace nl::cli {

/// Fills in a missing address, CA and token if the installed agent is running and `to` does not
/// target another one. The token is never sent to another address or without certificate
/// verification.
void use_local_agent(const Environment& env, Connection& to);

/// Sends the requests of a team's member through the installed agent's socket, if `to` is for that
/// agent. A member with a token keeps using it, except in their own namespace or with
/// `is_required`.
void use_member_socket(const Environment& env, Connection& to, bool is_required);

/// Returns true if `token` matches the installed agent's admin.token.
bool is_local_admin_token(const Environment& env, const std::string& token);

/// Returns advice for a user whom the installed agent rejected because its token was not readable;
/// otherwise returns an empty string.
std::string local_token_hint(const Environment& env, const Connection& used);

/// Returns the namespace of the -here jobs of this user, or of the one who has run sudo. It is ""
/// unless `used` reaches this machine's cluster, and that has a team.
std::string own_member_namespace(const Environment& env, const ApiSettings& used);

}  // namespace nl::cli
