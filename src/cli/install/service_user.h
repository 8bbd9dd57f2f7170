#pragma once
// The user and the group `nomad-lite`. An agent without a node runs as that user (a node needs
// root), and members of the group may read the administrator's token.

#include "cli/install/machine.h"

#include <string>

namespace nl::cli {

inline constexpr const char* kServiceUser = "nomad-lite";

/// Where the system has no tool for it, everything works without them.
void make_service_user(const Machine& machine);
void remove_service_user(const Machine& machine);

/// Makes the token's file, for the agent to fill, readable by the group and by whoever has called
/// sudo. Returns that user's name, "" for none.
Result<std::string> share_admin_token(const Machine& machine);

/// Whether the data belongs to the user, which is how later installations know that it runs so.
bool data_is_service_users(const Machine& machine);
/// Gives the data of a server to the user, or back to root. False: there is no such user.
Result<bool> give_data(const Machine& machine, bool to_service_user);

}  // namespace nl::cli
