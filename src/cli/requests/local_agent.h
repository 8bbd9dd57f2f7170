#pragma once
// The agent that `install` has set up on this machine, as commands find it without being told.

#include "cli/environment.h"
#include "cli/requests/connection.h"

#include <string>

namespace nl::cli {

inline constexpr const char* kInstalledData = "/var/lib/nomad-lite";
inline constexpr const char* kInstalledClusterFiles = "/var/lib/nomad-lite/cluster";
/// Names a folder that stands for "/": for tests and trials.
inline constexpr const char* kRootVariable = "NOMAD_LITE_ROOT";

/// Fills in what is missing of address, authority and token, if that agent runs and `to` names no
/// other. Its token is sent to no other address, and to none whose certificate is not checked.
void use_local_agent(const Environment& env, Connection& to);

/// Returns true if `token` is the one in that agent's admin.token.
bool is_local_admin_token(const Environment& env, const std::string& token);

/// For who was refused by that agent because its token is not theirs to read: what to do. Else "".
std::string local_token_hint(const Environment& env, const Connection& used);

}  // namespace nl::cli
